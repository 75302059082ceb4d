/**
 * Ends the process with one sentence if Node.js is too old. Node.js parses and links all static
 * imports before it runs any. So this file, and every file of a program that imports it statically,
 * uses only the syntax and the named imports of Node.js 12, which distributions still ship.
 */

/** The build copies this function into each library, so it may use nothing around it. */
export function rejectOldNode() {
  const found = process.versions.node
  const [major, minor] = found.split('.').map(Number)
  if (major > 26 || (major === 26 && minor >= 1)) return
  throw new Error(
    `RingLedger needs Node.js 26.1 or newer, but this is ${found}: install it from https://nodejs.org`,
  )
}

try {
  rejectOldNode()
} catch (error) {
  console.error(error.message)
  process.exit(1)
}
