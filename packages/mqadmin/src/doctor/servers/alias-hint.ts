/**
 * The hint about the deprecated failover alias. It is not a finding: a cluster with the alias is
 * healthy, and scripts rely on the exit code of `doctor`.
 */

import { RequestCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { settingsIn } from '../../queries/server-settings.ts'

/** Empty if no name server has the alias, or this user may not read their settings. */
export async function aliasHint(admin: Admin): Promise<string> {
  const responses = await factOrDenial(
    admin.invokeEachNameServer({ code: RequestCode.GET_NAMESRV_CONFIG }),
  )
  const addresses = (answerOf(responses) ?? [])
    .filter(({ response }) => response && settingsIn(response.body).standInEnable === 'true')
    .map(({ address }) => address)
  if (addresses.length === 0) return ''
  return (
    `hint: standInEnable=true at ${addresses.join(', ')} is deprecated: applications see each queue up to 64 times, ` +
    'and keyed sends fail when a follower is lost\n' +
    '  docs/operate/failover-alternatives.md explains how to replace it with a group address\n'
  )
}
