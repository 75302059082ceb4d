/**
 * Resource limits for clients. The memory for incoming frames and unread responses scales with
 * `maxMessageSize`, so that the same number of maximum-size messages always fits. Connections leave
 * enough file descriptors for the store.
 */
import type { RemotingListenerOptions } from '@ringledger/network'
import { requestLimitBytes } from '../shared/core-port-frames.ts'

const MIB = 1024 * 1024
const USUAL_REQUEST_BYTES = 6 * MIB
/** Of one connection. */
const UNREAD_RESPONSE_BYTES = 32 * MIB
/** Of all connections of a process together. */
const ALL_BYTES = 128 * MIB
/** A listener can always take a few of the longest frames. */
const MIN_SHARE_BYTES = 32 * MIB
/** 256 consume queues, the files of log and key index, ports, other servers, and the threads. */
const OWN_FILES = 384

type ClientLimits = Pick<
  RemotingListenerOptions,
  'ownFiles' | 'outboxMaxBytes' | 'backlogMaxBytes' | 'maxLargeFrameBytes'
>

/** For one of `listeners` that share the clients. */
export function clientLimits(
  settings: { maxMessageSize: number },
  listeners: number,
): ClientLimits {
  const factor = requestLimitBytes(settings) / USUAL_REQUEST_BYTES
  const shareBytes = factor * Math.max(MIN_SHARE_BYTES, ALL_BYTES / listeners)
  return {
    ownFiles: OWN_FILES,
    outboxMaxBytes: factor * UNREAD_RESPONSE_BYTES,
    backlogMaxBytes: shareBytes,
    maxLargeFrameBytes: shareBytes,
  }
}
