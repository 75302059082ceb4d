/** `mqadmin tier`: decisions about the history in object storage that cannot be undone. */

import { RequestCode } from '@ringledger/protocol'
import { type AdminCommand, separated } from '../../client/command.ts'
import { ExitCode } from '../../client/errors.ts'
import { amount } from '../../client/text.ts'
import type { View } from '../../client/view.ts'
import { ask, BROKER, type TierOptions, YES } from './tier-request.ts'
import { lost, verify } from './tier-verify.ts'

interface Skipped {
  readonly changed: boolean
  readonly logBytes: number
  readonly topicCount: number
  readonly topics: readonly string[]
}

interface Adopted {
  readonly predecessorIds: readonly string[]
  readonly adoptedIds: readonly string[]
}

const MEBIBYTE: number = 1024 ** 2

const skip: AdminCommand<TierOptions> = {
  name: 'skip',
  summary:
    'Let retention delete messages that are not uploaded, and accept the gap in their history.',
  options: [BROKER, YES],
  example: 'tier skip -b broker-a --yes',
  async run(admin, options) {
    const json = await ask<Skipped>(admin, options, RequestCode.SKIP_HISTORY)
    const { changed, logBytes, topicCount, topics } = json
    if (logBytes === 0) return viewOf(json, 'no segment waits for an upload: nothing to skip')
    const names = topics.join(', ') + (topicCount > topics.length ? ', …' : '')
    const log = `${Math.ceil(logBytes / MEBIBYTE)} MiB of the log`
    const what = `${log} in the history of ${amount(topicCount, 'topic', 'topics')} (${names})`
    if (changed) return viewOf(json, `skipped ${what}`)
    return viewOf(json, `${what} would be skipped; confirm with --yes`, ExitCode.FAILURE)
  },
}

const adopt: AdminCommand<TierOptions & { readonly groupIds?: readonly string[] }> = {
  name: 'adopt',
  summary: "Let a restored broker group delete its predecessor's backup and expired packs.",
  options: [
    BROKER,
    {
      flags: '-i, --groupIds <ids>',
      description: 'predecessors that will never run again: a,b; without it, they are listed',
      parse: separated,
    },
    YES,
  ],
  example: 'tier adopt -b broker-a -i 5f3a9c0e7b21d846 --yes',
  async run(admin, options) {
    const { brokerName, groupIds = [] } = options
    const ext = { groupIds: groupIds.join(',') }
    const json = await ask<Adopted>(admin, options, RequestCode.ADOPT_HISTORY, ext)
    const open = groupIds.filter((id) => !json.adoptedIds.includes(id))
    if (open.length > 0) {
      const effect = `the backup of ${open.join(', ')}, and all packs there that it does not need`
      const text = `${brokerName} would delete ${effect}; confirm with --yes`
      return viewOf(json, text, ExitCode.FAILURE)
    }
    const lines = json.predecessorIds.map(
      (id) => `${id}  ${json.adoptedIds.includes(id) ? 'adopted' : 'not adopted'}`,
    )
    return viewOf(json, lines.join('\n') || `${brokerName} has no predecessor with packs`)
  },
}

function viewOf(json: object, text: string, exitCode: number = ExitCode.OK): View {
  return { json, sections: [{ kind: 'text', text }], exitCode }
}

export const tierCommands: readonly AdminCommand[] = [verify, lost, skip, adopt]
