/**
 * Finds every listening port of a deployment's machines, and sends the stranger to each. Invariant:
 * a port that the test has not listed fails it, and so does any request served outside `PUBLIC`.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { HIDDEN, NAMED_TOPIC, type Visit } from './visit.ts'

const STRANGER = [process.execPath, join(import.meta.dirname, 'stranger.ts')]

/** What everybody may ask. */
const PUBLIC: readonly string[] = [
  ...['healthy', 'ready', 'leader', 'writable'].map((check) => `http GET /-/${check}`),
  'remoting GET_ROUTEINFO_BY_TOPIC',
  // For relays, which have no credentials. Its names and addresses are those of the routes.
  'remoting GET_BROKER_CLUSTER_INFO',
  // A lost site asks whether its own group id is superseded. The stranger knows none.
  'remoting GET_KV_CONFIG RINGLEDGER_SUPERSEDED (22 No config item, Namespace: RINGLEDGER_SUPERSEDED Key: broker-a)',
]

/** `mqadmin` commands that give a deployment something to hide. */
export const FILL: readonly string[] = [
  ...[NAMED_TOPIC, `${HIDDEN}Topic`].flatMap((topic) => [
    `updateTopic -c DefaultCluster -t ${topic}`,
    `sendMessage -t ${topic} -p ${HIDDEN}Body`,
  ]),
  `updateSubGroup -c DefaultCluster -g ${HIDDEN}Group`,
]

/** Runs a command in a machine's network namespace, and returns its output. */
export type Run = (words: readonly string[]) => Promise<string>

export interface Machine {
  /** Machines of one role must have the same ports. */
  readonly role: string
  readonly address: string
  readonly run: Run
}

export interface Finding extends Visit {
  readonly machine: Machine
  /** Such as `10911`, or `local 5557` on loopback. */
  readonly port: string
}

/** `outside`: where the stranger is, unless a port is on loopback. */
export async function survey(machines: readonly Machine[], outside: Run): Promise<Finding[]> {
  const sockets = (await Promise.all(machines.map(socketsOf))).flat()
  const visits = Map.groupBy(sockets, ({ machine, isLocal }) => (isLocal ? machine.run : outside))
  const findings = Array.from(visits, async ([run, some]) => {
    const found: Visit[] = JSON.parse(await run([...STRANGER, ...some.map((one) => one.address)]))
    return some.map(({ machine, port }, at) => ({ machine, port, ...(found[at] as Visit) }))
  })
  return (await Promise.all(findings)).flat()
}

async function socketsOf(machine: Machine) {
  const lines = (await machine.run(['ss', '-Hlntu'])).split('\n').filter(Boolean)
  return lines.map((line) => {
    const [kind, , , , bound = ''] = line.split(/\s+/)
    assert.equal(kind, 'tcp', `no protocol of ours uses this socket of ${machine.role}: ${line}`)
    const number = bound.slice(bound.lastIndexOf(':') + 1)
    const isLocal = /^(127\.|\[::1\])/.test(bound)
    const address = /^(0\.0\.0\.0|\*|\[::\]):/.test(bound) ? `${machine.address}:${number}` : bound
    return { machine, isLocal, address, port: isLocal ? `local ${number}` : number }
  })
}

/** Without --tls, a port for clients accepts both TLS and plaintext. */
export const BROKER = 'grpc grpc+tls remoting remoting+tls'
export const NAME_SERVER = 'remoting remoting+tls'
export const GATEWAY = 'http http+tls'

/** By role and port, the protocols in which it responds. */
export type Ports = Readonly<Record<string, Readonly<Record<string, string>>>>

/** `alsoPublic`: by role, what it serves beside `PUBLIC`. */
export function assertClosed(
  findings: readonly Finding[],
  expected: Ports,
  alsoPublic: Readonly<Record<string, readonly string[]>> = {},
): void {
  const exposed = findings.flatMap(({ machine: { role }, port, served }) => {
    const allowed = [...PUBLIC, ...(alsoPublic[role] ?? [])]
    return served.filter((one) => !allowed.includes(one)).map((one) => `${role} ${port}: ${one}`)
  })
  const byMachine = [...Map.groupBy(findings, ({ machine }) => machine)]
  const ports = byMachine.map(([{ role }, own]) => {
    return [
      role,
      Object.fromEntries(own.map((one) => [one.port, one.protocols.join(' ')])),
    ] as const
  })
  assert.deepEqual(
    { exposed: [...new Set(exposed)], ports },
    { exposed: [], ports: ports.map(([role]) => [role, expected[role]]) },
  )
  assert.deepEqual(new Set(ports.map(([role]) => role)), new Set(Object.keys(expected)))
  assert.ok(findings.some(({ served }) => served.includes('remoting GET_ROUTEINFO_BY_TOPIC')))
}
