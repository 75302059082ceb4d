/** Diagnoses the problems of a single store, each with a remedy. Problem codes are stable. */
import { offsetsBeyond } from './offsets-beyond.ts'
import type { Problem, StoreReport } from './report.ts'

type Unjudged = Omit<StoreReport, 'problems'>

export function findProblems(report: Unjudged): Problem[] {
  if (report.files.length === 0) return [noStore(report)]
  return [
    ...logProblems(report),
    ...fileProblems(report),
    ...corruptionProblems(report),
    ...tableProblems(report),
  ]
}

function noStore(report: Unjudged): Problem {
  const raft = report.raftDirectories.length > 0
  return {
    code: raft ? 'ALREADY_RAFT' : 'NO_STORE',
    text: raft
      ? `there is no plain commit log, only ${report.raftDirectories.join(', ')}: this store belongs to a Raft replica`
      : 'there is no commit log file: the store is empty',
    advice: raft
      ? 'this store needs no upgrade'
      : 'a replica with an empty store can join the broker group; if this store should not be empty, check storePathRootDir',
    blocks: false,
  }
}

function logProblems(report: Unjudged): Problem[] {
  const problems: Problem[] = []
  if (report.abort) {
    problems.push({
      code: 'ABORT',
      text: 'the file "abort" exists: the broker is still running or was killed',
      advice:
        'shut the broker down cleanly (mqshutdown broker), restarting it first if it was killed, then check again',
      blocks: true,
    })
  }
  if (report.raftDirectories.length > 0) {
    problems.push({
      code: 'ALREADY_RAFT',
      text: `${report.raftDirectories.join(', ')} already contains a Raft log`,
      advice:
        'this store has already been upgraded: compare its legacy log only if the broker group is to restart from that log',
      blocks: true,
    })
  }
  if (report.features.messageV2 > 0) {
    problems.push({
      code: 'V2_MESSAGES',
      text: `${report.features.messageV2} messages have a topic of more than 127 bytes (format V2)`,
      advice:
        'Apache RocketMQ 4.9 truncates the log at the first such message: do not open this store with a 4.9 broker',
      blocks: false,
    })
  }
  if (report.features.innerBatches > 0) {
    problems.push({
      code: 'BATCH_QUEUES',
      text: `${report.features.innerBatches} messages are batches of a batch queue (queue.type=BatchCQ)`,
      advice:
        'they are served as complete batches, but new sends to these topics are stored as single ' +
        "messages, which Apache's batch queues do not expose, so a rollback is then rejected",
      blocks: false,
    })
  }
  return problems
}

function fileProblems(report: Unjudged): Problem[] {
  const problems: Problem[] = []
  for (const name of report.foreignFiles) {
    problems.push({
      code: 'FOREIGN_FILE',
      text: `commitlog/${name} is not a commit log file`,
      advice: 'Apache RocketMQ cannot load a store that contains it: move it elsewhere',
      blocks: true,
    })
  }
  const { segmentBytes } = report
  let expected = report.firstOffset
  for (const file of report.files) {
    if (file.sizeBytes !== segmentBytes) {
      problems.push({
        code: 'FILE_SIZE',
        text: `${file.name} has ${file.sizeBytes} bytes, but the other files have ${segmentBytes}`,
        advice:
          'the file was copied incompletely: copy it again (with rsync --sparse or cp --sparse=always)',
        blocks: true,
      })
    }
    if (file.offset !== expected) {
      problems.push({
        code: 'FILE_MISSING',
        text: `no file covers the offsets from ${expected} to ${file.offset}`,
        advice: 'copy the missing files from another replica of the broker group',
        blocks: true,
      })
    }
    expected = file.offset + segmentBytes
  }
  return problems
}

function corruptionProblems(report: Unjudged): Problem[] {
  const problems: Problem[] = []
  for (const file of report.files) {
    for (const { offset, reason, resumesAt } of file.damage) {
      const where = `${file.name} at offset ${offset}`
      problems.push({
        code: 'DAMAGE',
        text:
          resumesAt === undefined
            ? `${where}: the last message is incomplete (${reason})`
            : `${where}: ${resumesAt - offset} bytes are corrupt (${reason}); valid messages resume at ${resumesAt}`,
        advice:
          resumesAt === undefined
            ? 'compare with the other replicas, and prefer one that has the complete message'
            : 'Apache RocketMQ would discard everything after this offset: copy this file from another replica of the broker group',
        blocks: resumesAt !== undefined,
      })
    }
    const inside = file.offset + report.segmentBytes < report.endOffset
    if (inside && file.end !== 'blank') {
      problems.push({
        code: 'LOG_ENDS_EARLY',
        text: `${file.name} ends at offset ${file.endOffset} without an end-of-file marker, but the log continues in the next file`,
        advice: 'copy this file from another replica of the broker group',
        blocks: true,
      })
    }
  }
  return problems
}

function tableProblems(report: Unjudged): Problem[] {
  const problems: Problem[] = []
  for (const { name, state } of report.config) {
    if (state !== 'unreadable') continue
    problems.push({
      code: 'CONFIG_UNREADABLE',
      text: `config/${name} and its .bak cannot be read`,
      advice: 'copy config/ from the master',
      blocks: true,
    })
  }
  const beyond = offsetsBeyond(report, report)
  const [first] = beyond
  if (first !== undefined) {
    problems.push({
      code: 'OFFSETS_AHEAD',
      text:
        `${beyond.length} consumer offsets are beyond the end of the log, e.g. ${first.group} at ` +
        `${first.offset} of ${first.topic}/${first.queueId}, which ends at ${first.endOffset}`,
      advice: 'the tail of this log is missing: compare it with the replica that has the tail',
      blocks: true,
    })
  }
  const broken = report.queues.filter(({ breaks }) => breaks > 0)
  if (broken.length > 0) {
    const [queue] = broken
    problems.push({
      code: 'QUEUE_BREAK',
      text: `queue offsets are not consecutive in ${broken.length} ${broken.length === 1 ? 'queue' : 'queues'}, e.g. ${queue?.topic}/${queue?.queueId}`,
      advice:
        'expected if the topic was deleted and recreated; otherwise compare with the other replicas',
      blocks: false,
    })
  }
  return problems
}
