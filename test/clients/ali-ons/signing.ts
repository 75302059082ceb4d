/**
 * The ali-ons client of a user, with the commands of SigningDriver.java. Each has a client of its
 * own, with the credentials `user` and `secret`.
 */
import { type ClientOptions, Consumer, Message, Producer } from 'ali-ons'

type Arguments = ReadonlyMap<string, string>
type Command = (values: Arguments) => Promise<Readonly<Record<string, number>>>

export function signingCommands(
  usual: (instanceName: string) => ClientOptions,
): Readonly<Record<string, Command>> {
  let clients = 0
  const optionsFor = (values: Arguments) => ({
    ...usual(`signing-${++clients}`),
    accessKeyId: values.get('user') ?? '',
    accessKeySecret: values.get('secret') ?? '',
  })
  return {
    send: (values) => send(values, optionsFor(values)),
    pull: (values) => listen(values, optionsFor(values)),
    listen: (values) => listen(values, optionsFor(values)),
  }
}

async function send(values: Arguments, options: ClientOptions): Promise<{ count: number }> {
  const producer = new Producer({ ...options, producerGroup: 'signing-producers' })
  producer.on('error', () => {})
  // What the client throws in the end does not say why its tries failed.
  let reason: unknown
  const once = producer.sendKernelImpl.bind(producer)
  producer.sendKernelImpl = (...words) =>
    once(...words).catch((error: unknown) => {
      reason = error
      throw error
    })
  const count = Number(values.get('count'))
  try {
    await producer.ready()
    for (let index = 0; index < count; index++) {
      await producer.send(new Message(values.get('topic') ?? '', 'T', `message ${index}`))
    }
    return { count }
  } catch (error) {
    throw new Error(textOf(reason ?? error))
  } finally {
    await producer.close().catch(rejectedToo)
  }
}

/** Ends when the group has got that many messages, or with the first error that has a code. */
async function listen(values: Arguments, options: ClientOptions): Promise<{ count: number }> {
  const count = Number(values.get('count') ?? 1)
  const consumer = new Consumer({
    ...options,
    consumerGroup: values.get('group') ?? '',
    consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    rebalanceInterval: 1_000,
    persistConsumerOffsetInterval: 1_000,
  })
  const ended = Promise.withResolvers<{ count: number }>()
  let missing = count
  consumer.on('error', (error) => {
    if (codeOf(error) !== undefined) ended.reject(new Error(textOf(error)))
  })
  consumer.subscribe(values.get('topic') ?? '', '*', async () => {
    missing -= 1
    if (missing === 0) ended.resolve({ count })
  })
  try {
    return await ended.promise
  } finally {
    await consumer.close().catch(rejectedToo)
  }
}

/** Who may do nothing may not say goodbye either. */
function rejectedToo(error: unknown): void {
  if (codeOf(error) === undefined) throw error
}

function codeOf(error: unknown): unknown {
  return (error as { code?: unknown }).code
}

function textOf(error: unknown): string {
  const { name, message } = error as Error
  return `${name} CODE: ${codeOf(error)} ${message}`
}
