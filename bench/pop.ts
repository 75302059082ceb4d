/**
 * Pops and acknowledges all messages of a topic, at any broker that speaks RocketMQ's protocol, and
 * says how much of it a second it did. Exit code 1: it failed. 2: invalid arguments.
 */
import { parseArgs } from 'node:util'
import { fill } from './load/fill.ts'
import { popLoad, popResults } from './load/pop-load.ts'
import { readable } from './load/pull-load.ts'
import { createTopics } from './load/topics.ts'
import { sendTemplates } from './resilience/send-connection.ts'

const HELP = `Pops and acknowledges messages at a running broker.

usage: node bench/pop.ts <host:port of the leader> <name of the broker> [options]

  --messages <n>      how many messages to send first, and to pop in each round (100000)
  --body <bytes>      size of a message body (1024)
  --consumers <n>     consumers, each with its own connection (16)
  --rounds <n>        each with a new consumer group, which gets the same messages (5)
  --batched           acknowledges all messages of a pop with one request
  --pids <n,n,…>      processes of the servers, to show what a message costs them
  --help              shows this text
`
const QUEUES = 8

const OPTIONS = {
  messages: { type: 'string', default: '100000' },
  body: { type: 'string', default: '1024' },
  consumers: { type: 'string', default: '16' },
  rounds: { type: 'string', default: '5' },
  batched: { type: 'boolean', default: false },
  pids: { type: 'string', default: '' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

interface Arguments {
  readonly address: string
  readonly brokerName: string
  readonly messages: number
  readonly bodyBytes: number
  readonly consumers: number
  readonly rounds: number
  readonly isBatched: boolean
  readonly pids: readonly number[]
}

/** Undefined when `--help` is given. @throws Error with the reason */
function readArguments(): Arguments | undefined {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS })
  if (values.help) return undefined
  const [address, brokerName] = positionals
  if (address === undefined || brokerName === undefined || positionals.length > 2) {
    throw new Error('the address of the leader and the name of the broker are needed')
  }
  return {
    address,
    brokerName,
    messages: count('messages', values.messages),
    bodyBytes: count('body', values.body),
    consumers: count('consumers', values.consumers),
    rounds: count('rounds', values.rounds),
    isBatched: values.batched,
    pids: values.pids === '' ? [] : values.pids.split(',').map((pid) => count('pids', pid)),
  }
}

function count(name: string, text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new Error(`--${name}: '${text}' is no number from 1 on`)
}

async function measure(given: Arguments): Promise<void> {
  const { address, bodyBytes, rounds, pids } = given
  const run = Date.now().toString(36)
  const topic = `PopLoad-${run}`
  await createTopics(address, [topic], QUEUES)
  const templates = sendTemplates(topic, bodyBytes, QUEUES)
  const messages = await fill(address, templates, given.messages, () => {})
  await readable({ address, topic, queues: QUEUES, connections: 1 }, messages)
  for (let round = 1; round <= rounds; round++) {
    const group = `pop-load-${run}-${round}`
    const result = await popLoad({ ...given, topic, group, messages })
    const { acknowledgedPerSecond, serverProcessorUs } = popResults([result])
    const cost = pids.length === 0 ? '' : `, ${serverProcessorUs.toFixed(1)} µs of the servers each`
    process.stdout.write(
      `round ${round}: ${Math.round(acknowledgedPerSecond)} messages a second${cost}\n`,
    )
  }
}

let given: Arguments | undefined
try {
  given = readArguments()
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\nSee --help.\n`)
  process.exit(2)
}
if (given === undefined) process.stdout.write(HELP)
else await measure(given)
