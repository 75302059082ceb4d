/**
 * Keeps later features in the model: every request and `mqadmin` command must be generated, be
 * named like one that only reads, or be excluded here with a reason.
 */
import { readFileSync } from 'node:fs'
import { RequestCode, SUPPORTED_REQUESTS } from '../../../packages/protocol/src/index.ts'
import { FIRST_DEFAULTS_SEED } from './defaults/generate.ts'
import { Situation } from './defaults/situations.ts'
import { RECOVERIES } from './outages.ts'
import { SITUATIONS } from './suspects.ts'

export const READ_ONLY_REQUEST: RegExp =
  /(^|_)(GET|QUERY|VIEW|SEARCH|PEEK)_|^(AUTH_LIST|CHECK_CLIENT|POLLING_INFO)/
export const READ_ONLY_COMMAND: RegExp =
  /^(get|query|list|print|export)|^(?!update).*(List|Status|Summary|Stats|Connection)$/

const EXCLUDED: Readonly<Record<string, string>> = {
  'only reads':
    'NOTIFICATION statsAll topicRoute allocateMQ producer messageTimeline ' +
    'consumeMessage completion quotas throughputHistory',
  'changes no state of a broker group':
    'CONSUME_MESSAGE_DIRECTLY TRIGGER_LITE_DISPATCH triggerLiteDispatch context',
  'brokers send it by themselves': 'BROKER_HEARTBEAT REGISTER_TOPIC_IN_NAMESRV',
  'internal to a broker: gRPC steps cause it': 'GRPC_CALL GRPC_CALL_FOR_LEADER',
  'sends bodies that the model cannot tell apart': 'clusterRT checkMsgSendRT',
  'replies reach a producer, not a consumer group': 'SEND_REPLY_MESSAGE SEND_REPLY_MESSAGE_V2',
  'test/sim/remedies abandons transactions':
    'ABANDON_TRANSACTIONS RESUME_CHECK_HALF_MESSAGE DISCARD_ABANDONED_TRANSACTIONS abandonedTransactions',
  'is an ordinary send to the retry topic, as with does=resend': 'resendDeadLetter',
  'the seeds with key order unblock keys': 'DEAD_LETTER_BLOCKING_MESSAGE unblockKey',
  'is made of generated requests': 'copyUser copyAcl importAcl',
  'starts or ends processes, or works on their files':
    'ADD_BROKER REMOVE_BROKER addBroker removeBroker migrate upgrade store UPDATE_NAMESRV_CONFIG ' +
    'updateNamesrvConfig',
  'needs a corrupt disk, as in sim/remedies/only-copy.test.ts': 'GIVE_UP_ENTRY giveUpEntry',
  'needs a defect, as in sim/remedies/cases/stuck-messages.ts': 'GIVE_UP_MESSAGES stuckMessages',
  'sim:broker changes the membership': 'CHANGE_MEMBERS addMember removeMember replaceMember',
  'sim:broker has standby sites': 'PROMOTE_REPLICA site',
  'sim:broker adds and removes broker groups': 'forgetBroker UPDATE_AND_CREATE_STATIC_TOPIC',
  'sim:broker has outages and restores of the bucket':
    'SKIP_HISTORY ADOPT_HISTORY VERIFY_BUCKET ACCEPT_LOST_PACKS tier',
}

/** `seen`: the names of the requests, commands and situations that sequences have had. */
export function uncovered(seen: ReadonlySet<string>, firstSeed = 1): string[] {
  if (firstSeed >= FIRST_DEFAULTS_SEED) {
    return Object.values(Situation).filter((name) => !seen.has(name))
  }
  const excluded = new Set(Object.values(EXCLUDED).join(' ').split(' '))
  const supported = new Set(SUPPORTED_REQUESTS.map(({ code }) => code))
  const requests = Object.entries(RequestCode).flatMap(([name, code]) =>
    supported.has(code) ? name : [],
  )
  const commands = commandNames()
  return [
    ...requests.filter((name) => !READ_ONLY_REQUEST.test(name)),
    ...commands.filter((name) => !READ_ONLY_COMMAND.test(name)),
    ...SITUATIONS,
    ...RECOVERIES,
  ].filter((name) => !seen.has(name) && !excluded.has(name))
}

/** A test keeps that page equal to the program. */
function commandNames(): string[] {
  const text = readFileSync(new URL('../../../docs/reference/mqadmin.md', import.meta.url), 'utf8')
  return [...new Set(text.match(/(?<=^\| `)\w+/gm))]
}
