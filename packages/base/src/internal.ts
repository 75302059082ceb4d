/**
 * File access for RingLedger's own packages; it is not published. It is apart from index.ts because
 * some users of that one, such as consensus/core, must not touch the disk themselves.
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
