/** Recognizes a message by its id, because a restored broker group reuses physical offsets. */

import type { MessageView } from '@ringledger/protocol'
import { offsetMessageIdOfHost, PropertyName } from '@ringledger/protocol'

/** An offset message id ends with the physical offset, in hexadecimal. */
const OFFSET_DIGITS = 16

/** Clients name the unique key, or else the offset message id, whose host may be another replica. */
export function hasId({ properties, storeHost, physicalOffset }: MessageView, id: string): boolean {
  const offsetDigits = offsetMessageIdOfHost(storeHost, physicalOffset).slice(-OFFSET_DIGITS)
  return id === properties.get(PropertyName.UNIQ_KEY) || id.toUpperCase().endsWith(offsetDigits)
}
