/**
 * File access for RingLedger's own packages; not published. Separate from index.ts because some of
 * its users, such as consensus/core, must not access the disk.
 */
export {
  checkAddressList,
  checkAdvertised,
  checkBindAddress,
  checkSeparators,
  formatHostPort,
  type HostPort,
  parseHostPort,
  splitList,
} from './config/addresses.ts'
export { type ConfigLine, configLines } from './config/config-lines.ts'
export {
  type Change,
  type ConfigOrigin,
  keepChange,
  liveKeys,
  readChange,
  rejection,
} from './config/live-change.ts'
export { meantValue } from './config/meant-value.ts'
export {
  formatProperties,
  type PropertiesFile,
  parseProperties,
} from './config/properties-file.ts'
export {
  isNoSpace,
  onDisk,
  onSync,
  readFully,
  replaceFile,
  syncDirectory,
  writeFully,
} from './file-io.ts'
export { readAll } from './read-window.ts'
export { bytesOfText, decodeUtf8, decodeUtf16, textOfBytes } from './text-encoding.ts'
