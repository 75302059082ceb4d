/**
 * deleteExpiredCommitLog and cleanExpiredCQ: delete old files now, without waiting for the hour in
 * deleteWhen.
 */

import { RequestCode } from '@ringledger/protocol'
import { changeEach } from '../../client/change.ts'
import { type AdminCommand, brokerOrCluster } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import {
  announceLosses,
  expiryWarnings,
  LOSS_OPTIONS,
  type LossOptions,
} from '../../queries/loss-warning.ts'
import { clusterBrokers } from '../../queries/queries.ts'
import { replicasToChange } from '../cluster/missing-broker-groups.ts'
import { SegmentDeletions } from './segment-deletions.ts'

interface Options extends LossOptions {
  readonly brokerAddr?: string
  readonly clusterName?: string
}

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
      const deletions = new SegmentDeletions(admin, 'expired', progress)
      await changeEach([...addresses, ...unregistered.keys()], async (address) => {
        const reason = unregistered.get(address)
        if (reason !== undefined) throw new AdminError(reason)
        await deletions.start(address, { code })
      })
      await changeEach(addresses, (address) => deletions.wait(address))
      return {
        json: { brokers: addresses },
        sections: [{ kind: 'text', text: `success: ${addresses.join(', ')}` }],
      }
    },
  }
}
