/** Makes the calls of a development broker on a `TestBroker`. */
import assert from 'node:assert/strict'
import type { RemotingCommand } from '@ringledger/protocol'
import { STEER_BROKER } from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'

export const DEVELOPMENT = { development: { createsOnDemand: true } } as const

/** `meanwhile` plays the clients, once per millisecond until the response. */
export function steer(
  broker: TestBroker,
  call: string,
  parameters: Readonly<Record<string, string | number>> = {},
  meanwhile: () => void = () => {},
): RemotingCommand {
  const fields = Object.entries({ ...parameters, call }).map(([name, value]) => [name, `${value}`])
  const opaque = broker.post({ code: STEER_BROKER, ext: Object.fromEntries(fields) })
  for (let elapsedMs = 0; elapsedMs < 5_000; elapsedMs++) {
    broker.advance(1)
    broker.agent.checkInvariants()
    const response = broker.responseFor(opaque)
    if (response !== undefined) return response
    meanwhile()
  }
  assert.fail(`${call} does not respond`)
}
