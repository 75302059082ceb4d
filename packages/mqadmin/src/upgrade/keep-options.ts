/** The options with which `migrate` and `upgrade apply` keep the settings that lose messages. */

export const KEEP_OPTIONS: readonly { readonly flags: string; readonly description: string }[] = [
  {
    flags: '--keep-flush',
    description: 'keep flushDiskType=ASYNC_FLUSH: a power loss can lose acknowledged messages',
  },
  {
    flags: '--keep-retention',
    description:
      'keep cleanFileForciblyEnable=true: age and a filling disk delete unconsumed messages',
  },
]
