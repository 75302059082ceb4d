/** Lets NestJS controllers consume: `@EventPattern(topic, consumeOptions)`, with JSON values. */
import type { DynamicModule } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { type CustomTransportStrategy, Server } from '@nestjs/microservices'
import type { Client, ConsumeOptions, Consumer } from 'ringledger/messaging'
import { lastValueFrom, throwError } from 'rxjs'
import { traced } from './tracing.ts'

class RingLedgerTransport extends Server implements CustomTransportStrategy {
  override readonly propagatesEventHandlerErrors = true
  readonly #client: Client
  #consumers: Consumer[] = []

  constructor(client: Client) {
    super()
    this.#client = client
  }

  listen(callback: (error?: unknown) => void): void {
    this.#consumers = [...this.getHandlers()].map(([topic, handler]) => {
      const handle = traced(`process ${topic}`, async (message) => {
        const result = this.transformToObservable(await handler(message.value, message))
        await lastValueFrom(result, { defaultValue: undefined })
      })
      const options = handler.extras as ConsumeOptions
      return this.#client.topic(topic, { valueEncoding: 'json' }).consume(options, handle)
    })
    Promise.all(this.#consumers.map(({ ready }) => ready)).then(() => callback(), callback)
  }

  async close(): Promise<void> {
    await Promise.all(this.#consumers.map((consumer) => consumer.close()))
  }

  on(): never {
    throw new Error("this transport has no events; use the client's onError")
  }

  unwrap<Wanted>(): Wanted {
    return this.#client as Wanted
  }
}

export async function startMicroservice(client: Client, module: DynamicModule) {
  const strategy = new RingLedgerTransport(client)
  const service = await NestFactory.createMicroservice(module, { strategy, logger: false })
  // Nest would replace every error, also Unrecoverable and RetryAfter, with its own.
  service.useGlobalFilters({ catch: (error) => throwError(() => error) })
  await service.listen()
  return service
}
