/** What a run did and which faults it met, as numbers that can be added over runs. */

const NAMES = [
  'runs',
  'ticks',
  'events',
  'committed',
  'acknowledged',
  'rejected',
  'reads',
  'shownUnsynced',
  'elections',
  'truncations',
  'transfers',
  'trims',
  'witnessTrims',
  'witnessTerms',
  'witnessResets',
  'catchUpReads',
  'healed',
  'drills',
  'rests',
  'lost',
  'duplicated',
  'reordered',
  'brokenLinks',
  'partitions',
  'oneWayPartitions',
  'pauses',
  'clockSkews',
  'powerLosses',
  'powerLossesInCalls',
  'powerLossesInRecovery',
  'kills',
  'cleanStops',
  'restarts',
  'diskErrors',
  'failStops',
  'fullDisks',
  'slowDisks',
  'slowSockets',
  'grayFaults',
  'grayDrills',
  'degradations',
  'partialFrames',
  'bitFlips',
  'rejectedStarts',
  'repairs',
  'reported',
  'memberChanges',
  'rejectedChanges',
  'emptiedDisks',
  'restoredDisks',
  'foreignStores',
  'rejectedLinks',
  'logResets',
  'forcedGroups',
  'restoredGroups',
] as const

export type CountName = (typeof NAMES)[number]
export type Counts = Record<CountName, number>

export function noCounts(): Counts {
  return Object.fromEntries(NAMES.map((name) => [name, 0])) as Counts
}

export function addCounts(sum: Counts, more: Counts): void {
  for (const name of NAMES) sum[name] += more[name]
}
