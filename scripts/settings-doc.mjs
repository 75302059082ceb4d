/** Writes the pages on broker.conf and namesrv.conf from their schemas (`npm run docs`). */
import { writeFileSync } from 'node:fs'
import { nameServerSettingsDoc, settingsDoc } from '../packages/config/src/settings-doc.ts'

writeFileSync(new URL('../docs/reference/settings.md', import.meta.url), settingsDoc())
writeFileSync(
  new URL('../docs/reference/name-server-settings.md', import.meta.url),
  nameServerSettingsDoc(),
)
