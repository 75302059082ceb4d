/**
 * deleteExpiredCommitLog and cleanExpiredCQ: delete old files now, without waiting for the hour in
 * deleteWhen.
 */

import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { changeEach } from '../client/change.ts'
import { type AdminCommand, brokerOrCluster } from '../client/command.ts'
import { AdminError } from '../client/errors.ts'
import { amount } from '../client/text.ts'
import type { TextSink } from '../client/view.ts'
import {
  announceLosses,
  expiryWarnings,
  LOSS_OPTIONS,
  type LossOptions,
} from '../queries/loss-warning.ts'
import { clusterBrokers } from '../queries/queries.ts'
import { retryCheck } from '../scaling/patience.ts'
import { replicasToChange } from './missing-broker-groups.ts'

interface Options extends LossOptions {
  readonly brokerAddr?: string
  readonly clusterName?: string
}

/** Rounds of retention are 10 s apart by default, and segments with a history take three. */
const DELETION_LIMIT_MS = 35_000
const POLL_MS = 500

class SegmentsLeftError extends AdminError {}

export const deleteExpiredCommitLog: AdminCommand<Options> = command(
  'deleteExpiredCommitLog',
  'Delete the log segments that are older than fileReservedTime now.',
  RequestCode.DELETE_EXPIRED_COMMITLOG,
)

export const cleanExpiredCQ: AdminCommand<Options> = command(
  'cleanExpiredCQ',
  'Delete consume queue files whose messages are no longer in the log; offsets stay.',
  RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE,
)

/** Builds a command that goes to leaders and followers, because each replica has its own files. */
function command(name: string, summary: string, code: number): AdminCommand<Options> {
  const deletesMessages = code === RequestCode.DELETE_EXPIRED_COMMITLOG
  return {
    name,
    summary,
    options: [
      { flags: '-b, --brokerAddr <address>', description: 'one broker, host:port' },
      { flags: '-c, --clusterName <cluster>', description: 'every broker of the cluster' },
      ...(deletesMessages ? LOSS_OPTIONS : []),
    ],
    example: `${name} -c RaftCluster`,
    async run(admin, options, progress) {
      brokerOrCluster(options)
      const { addresses, unregistered } = await replicasToChange(
        admin,
        options.brokerAddr ?? (await clusterBrokers(admin, options.clusterName)),
      )
      const losses = deletesMessages ? await expiryWarnings(admin, addresses, {}, options) : []
      const preview = announceLosses(losses, options, progress)
      if (preview !== undefined) return preview
      const deleting = new Set<string>()
      await changeEach([...addresses, ...unregistered.keys()], async (address) => {
        const reason = unregistered.get(address)
        if (reason !== undefined) throw new AdminError(reason)
        if (segmentsLeft(await admin.invokeBroker(address, { code })) !== 0) deleting.add(address)
      })
      const deadlineMs = performance.now() + DELETION_LIMIT_MS
      await changeEach(addresses, async (address) => {
        if (deleting.has(address)) await awaitDeletion(admin, address, deadlineMs, progress)
      })
      return {
        json: { brokers: addresses },
        sections: [{ kind: 'text', text: `success: ${addresses.join(', ')}` }],
      }
    },
  }
}

/** -1: not counted yet. Apache's brokers and earlier releases report none, so nothing waits. */
function segmentsLeft({ ext }: RemotingCommand): number {
  return Number(ext.segmentCount ?? 0)
}

/**
 * A replica deletes in the background, and forgets the request if it stops.
 * @throws AdminError if it no longer responds
 */
async function awaitDeletion(
  admin: Admin,
  address: string,
  deadlineMs: number,
  progress: TextSink | undefined,
): Promise<void> {
  const check = async (): Promise<void> => {
    const request = { code: RequestCode.DELETE_EXPIRED_COMMITLOG, ext: { dryRun: 'true' } }
    const count = segmentsLeft(await admin.invokeBroker(address, request))
    if (count === 0) return
    if (count < 0) throw new SegmentsLeftError(`${address} has not counted its expired segments`)
    const segments = amount(count, 'expired segment', 'expired segments')
    throw new SegmentsLeftError(`${address} still has ${segments}`)
  }
  const mayPass = (error: unknown): error is AdminError => error instanceof SegmentsLeftError
  try {
    const limitMs = deadlineMs - performance.now()
    await retryCheck(check, progress, { limitMs, pauseMs: POLL_MS, mayPass })
  } catch (error) {
    if (!mayPass(error)) throw error
    progress?.write(
      `warning: ${error.message}; run this command again. Deletion is paced, ends at a restart, ` +
        'and waits for timer messages, open transactions and uploads to a bucket\n',
    )
  }
}
