/** OpenTelemetry spans for all sends and for chosen handlers, joined through the messages. */
import { tracingChannel } from 'node:diagnostics_channel'
import {
  context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'
import type { Delivery, SendTrace } from 'ringledger/messaging'

const tracer = trace.getTracer('shop')

tracingChannel<SendTrace & { span?: Span }>('ringledger.messaging.send').subscribe({
  start(send) {
    send.span = tracer.startSpan(`send ${send.topic}`, { kind: SpanKind.PRODUCER })
    // Without its baggage, which would make the repetitions of a message differ.
    const own = trace.setSpan(propagation.deleteBaggage(context.active()), send.span)
    propagation.inject(own, send.properties)
  },
  error: ({ span }) => span?.setStatus({ code: SpanStatusCode.ERROR }),
  asyncEnd: ({ span }) => span?.end(),
})

export function traced<Value>(name: string, handler: (message: Delivery<Value>) => unknown) {
  return (message: Delivery<Value>) => {
    const parent = propagation.extract(ROOT_CONTEXT, message.properties)
    return tracer.startActiveSpan(name, { kind: SpanKind.CONSUMER }, parent, async (span) => {
      try {
        await handler(message)
      } catch (error) {
        span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) })
        throw error
      } finally {
        span.end()
      }
    })
  }
}
