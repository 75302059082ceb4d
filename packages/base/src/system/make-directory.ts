/**
 * Creates a private directory and its parents. If a directory was deleted but is still mounted or
 * open, the recursive mode of Node.js 26.1 loops forever and blocks the thread. Node.js 26.15 does
 * not.
 */

import { mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { PRIVATE_DIRECTORY } from './private-files.ts'

/** Returns the highest directory that was made; undefined when all were there. */
export function makeDirectory(path: string): string | undefined {
  if (makeOne(path)) return path
  if (isDirectory(path)) return undefined
  const above = makeDirectory(dirname(path))
  // This call throws the appropriate error.
  mkdirSync(path, PRIVATE_DIRECTORY)
  return above ?? path
}

/** False: it is there, or the one above it is not. */
function makeOne(path: string): boolean {
  try {
    mkdirSync(path, PRIVATE_DIRECTORY)
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const isRoot = dirname(path) === path
    if (code === 'ENOENT' && !isRoot) return false
    if (isDirectory(path)) return false
    throw error
  }
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false
}
