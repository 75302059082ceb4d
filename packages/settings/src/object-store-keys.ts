/** The settings of `broker-keys.ts` for the continuous backup, and their parsed form. */
import {
  booleanSetting,
  integerSetting,
  type Setting,
  type SettingValues,
  secretSetting,
  textSetting,
} from '@ringledger/base'
import type { ObjectStoreSettings } from '@ringledger/tier'

const NAME = /^(?!\.+$)[\w.=-]*$/

export class ObjectStoreSchema {
  readonly objectStoreBucket: Setting<string> = textSetting({
    doc: "Bucket for the continuous backup (docs/operate/continuous-backup.md), which includes the users' secret keys. It must exist. Empty: no backup.",
    defaultValue: '',
    check: (text) => (NAME.test(text) ? undefined : `"${text}" is not the name of a bucket`),
  })
  readonly objectStorePrefix: Setting<string> = textSetting({
    doc: 'Path within the bucket. Broker groups may share it.',
    defaultValue: '',
    check: checkPrefix,
  })
  readonly objectStoreEndpoint: Setting<string> = textSetting({
    doc: 'URL of an S3-compatible service; https:// is assumed without a scheme. With file:///path, the bucket is a directory below that path. Empty: Amazon S3.',
    defaultValue: '',
    check: (text) => {
      const isUrl = /^(https?:\/\/|file:\/\/\/)/.test(urlOf(text)) && URL.canParse(urlOf(text))
      return text === '' || isUrl ? undefined : 'must be an http://, https:// or file:/// URL'
    },
  })
  readonly objectStoreRegion: Setting<string> = textSetting({
    doc: 'Region of the bucket. Default: AWS_REGION or AWS_DEFAULT_REGION, or else us-east-1.',
    defaultValue: '',
  })
  readonly objectStorePathStyle: Setting<boolean> = booleanSetting({
    doc: 'Name the bucket in the path of a request instead of its host name, as most self-hosted services require.',
    defaultValue: false,
  })
  readonly objectStoreAccessKey: Setting<string> = secretSetting({
    doc: "Access key for the bucket. Empty: the AWS SDK's credential chain, such as AWS_ACCESS_KEY_ID or the role of the pod or host.",
    defaultValue: '',
  })
  readonly objectStoreSecretKey: Setting<string> = secretSetting({
    doc: 'Secret key of objectStoreAccessKey.',
    defaultValue: '',
  })
  readonly backupIntervalMs: Setting<number> = integerSetting({
    doc: 'Interval between uploads of the committed log. A restore lacks this time plus that of one upload.',
    unit: 'ms',
    defaultValue: 4_000,
    min: 100,
    max: 60_000,
  })
  readonly backupRewindHours: Setting<number> = integerSetting({
    doc: 'The bucket keeps log segments for this long after retention has deleted them, so that mqadmin store restore --until can go back by this time.',
    unit: 'hours',
    defaultValue: 24,
    min: 0,
    max: 1_000_000,
  })
}

type ObjectStoreKeys = Readonly<SettingValues<ObjectStoreSchema>>

/** A plain log is no Raft log, so it has no backup. */
export function hasBackup(keys: ObjectStoreKeys & { enableDLegerCommitLog: boolean }): boolean {
  return keys.objectStoreBucket !== '' && keys.enableDLegerCommitLog
}

export function objectStoreOf(keys: ObjectStoreKeys): ObjectStoreSettings {
  return {
    endpoint: urlOf(keys.objectStoreEndpoint),
    bucket: keys.objectStoreBucket,
    prefix: partsOf(keys.objectStorePrefix).join('/'),
    region: keys.objectStoreRegion,
    accessKey: keys.objectStoreAccessKey,
    secretKey: keys.objectStoreSecretKey,
    isPathStyle: keys.objectStorePathStyle,
  }
}

/** The settings that `s3://BUCKET[/PREFIX]` stands for; undefined if it is no such URL. */
export function parseBucketUrl(
  url: string,
): Pick<ObjectStoreKeys, 'objectStoreBucket' | 'objectStorePrefix'> | undefined {
  const [, objectStoreBucket, objectStorePrefix = ''] = /^s3:\/\/([^/]+)(\/.*)?$/.exec(url) ?? []
  if (objectStoreBucket === undefined || checkPrefix(url.slice('s3:'.length))) return undefined
  return { objectStoreBucket, objectStorePrefix }
}

function urlOf(endpoint: string): string {
  return endpoint === '' || /^\w+:\//.test(endpoint) ? endpoint : `https://${endpoint}`
}

function partsOf(prefix: string): string[] {
  return prefix.split('/').filter((part) => part !== '')
}

function checkPrefix(text: string): string | undefined {
  if (partsOf(text).every((part) => NAME.test(part))) return undefined
  return `"${text}" is not a path of letters, digits and _ . = -`
}
