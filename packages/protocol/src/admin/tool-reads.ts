/** The pulls with which tools show messages. Invariant: such a pull changes nothing on a broker. */
import { PullSysFlag } from '../message/sys-flag.ts'

export const READER_GROUP = 'TOOLS_CONSUMER'

/** Any other pull may create its consumer group, or commit an offset. */
export function isToolRead(group: string, sysFlag: number): boolean {
  return group === READER_GROUP && sysFlag === PullSysFlag.SUBSCRIPTION
}
