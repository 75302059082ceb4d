/** Names of brokers, clusters and Raft groups become parts of topic names and file names. */
export function checkName(text: string): string | undefined {
  if (!/^[%|a-zA-Z0-9_.-]+$/.test(text))
    return 'may contain only A to Z, a to z, digits and _ - . % |'
  return text.length > 127 ? 'may have at most 127 characters' : undefined
}

/** A list of delays, `1s 5s 10m 2h 1d`. */
export function checkDelayLevels(text: string): string | undefined {
  const bad = text.split(/\s+/).find((level) => !/^[1-9]\d{0,8}[smhd]$/.test(level))
  return bad === undefined ? undefined : `"${bad}" is not a delay such as 10s, 5m, 2h or 1d`
}

export function checkNodeId(text: string): string | undefined {
  return /^[A-Za-z](0|[1-9]\d{0,4})$/.test(text)
    ? undefined
    : `"${text}" is not a letter and a number, such as n0: RocketMQ derives the broker id from it`
}

/** One hour of the day or several, as `04` or `04;16`. */
export function checkHours(text: string): string | undefined {
  const areHours = text
    .split(';')
    .every((hour) => /^\d{1,2}$/.test(hour.trim()) && Number(hour) < 24)
  return areHours ? undefined : 'must be hours of the day, 0 to 23: 04, or 04;16'
}
