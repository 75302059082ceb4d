/** `only` selects the requests whose name contains one of its comma-separated words. */
import type { Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title:
    'the longest duty of the broker thread for each administrative request, with 10,000 topics',
  plots: [],
  parameters: { only: '' },
  // Imported late, because it starts a broker and wraps functions of `node:fs`.
  run: async (context) => (await import('./admin-duties.ts')).measureDuties(context),
}
