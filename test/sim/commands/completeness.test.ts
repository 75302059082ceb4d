/** Keeps later commands in the simulation: each has a case, only reads, or is excluded with a reason. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { replaced } from '../../../packages/mqadmin/src/commands/replaced.ts'
import { mqadminProgram } from '../../../packages/mqadmin/src/main.ts'
import { READ_ONLY_COMMAND } from '../model/coverage.ts'
import { CASES } from './seeds.ts'

const EXCLUDED: Readonly<Record<string, RegExp>> = {
  'only reads':
    /^(doctor|statsAll|topicRoute|allocateMQ|consumerProgress|producer|quotas|throughputHistory|messageTimeline|consumeMessage|tier verify|site status)$/,
  'connects to no server': /^(upgrade|store|context|completion)\b/,
  'acts as a client, so a repetition is a new message or notification':
    /^(sendMessage|checkMsgSendRT|clusterRT|triggerLiteDispatch)$/,
}

test('every command of mqadmin that changes something has a case', () => {
  const sink = { write() {} }
  const names = mqadminProgram({ stdout: sink, stderr: sink }, {}, () => {})
    .commands.filter((command) => !(command.name() in replaced))
    .flatMap((command) => {
      const name = command.name()
      return command.commands.length === 0
        ? name
        : command.commands.map((one) => `${name} ${one.name()}`)
    })
  const patterns = [READ_ONLY_COMMAND, ...Object.values(EXCLUDED)]
  assert.deepEqual(
    new Set(CASES.map(({ line }) => line.split(' -')[0])),
    new Set(names.filter((name) => !patterns.some((pattern) => pattern.test(name)))),
  )
})
