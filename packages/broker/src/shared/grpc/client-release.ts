/** Maps a gRPC client's language and version to the codes that RocketMQ's tools use. */
import { LANGUAGES, type Language, RocketMqVersion } from '@ringledger/protocol'

/** Language names that differ between clients and tools. */
const OTHER_WORDS: Readonly<Record<string, Language>> = {
  HTTP: 'NODE_JS',
  DOT_NET: 'DOTNET',
  GOLANG: 'GO',
}

export function languageOf(name = ''): Language {
  return OTHER_WORDS[name] ?? LANGUAGES.find((language) => language === name) ?? 'OTHER'
}

/** RocketMQ counts its releases, each with a snapshot before it, and ten patches to each minor. */
export function versionOf(text = ''): number {
  const [, minor, patch] = /^v?5\.(\d)\.(\d)(?!\d)/.exec(text) ?? []
  if (minor === undefined || patch === undefined) return RocketMqVersion.V5_0_0
  return RocketMqVersion.V5_0_0 + 20 * Number(minor) + 2 * Number(patch)
}
