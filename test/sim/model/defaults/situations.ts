/** What the scripts about defaults must reach, or `--coverage` fails. */
export const Situation = {
  deletion: 'a deletion while a consumer group has unfinished messages',
  oldMessage: 'the first delivery of a message that is older than the retention period',
  fullByLog: 'a send that is rejected because the log has filled the disk',
  fullByOthers: 'a send that is rejected because another program has filled the disk',
  fullFollower: "a leader whose disk was full while it was a follower's",
  movedLetter: 'a dead letter that outlives its segment',
  movedTransaction: 'an open transaction that outlives its segment',
  movedTimer: 'a timer message that outlives its segment',
  usedRetries: 'a dead letter that has used its retries',
  contested: 'a message that only some of the running consumers want',
  beforeFirstStart: 'a message between the creation of a consumer group and its first start',
  printedCommand: 'the command that a rejected send prints',
} as const
