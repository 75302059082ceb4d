/**
 * Preloaded into each test process. With --test-force-exit the process ends at once, so results
 * that a full pipe had not taken by then would be lost.
 */
import { isMainThread } from 'node:worker_threads'

if (isMainThread) process.stdout._handle?.setBlocking?.(true)
