/** Former defects in ACL commands and remedies. */
import { type Bug, bugSet } from '../bug.ts'

const failure = /^wrong permissions/

export const ACCESS: Bug[] = bugSet('access', { oracle: 'access', seeds: 40, failure }, [
  {
    name: 'actionAfterBlankDropped',
    breaks: 'an action after a comma and a space is dropped',
    edits: [
      [
        'packages/mqadmin/src/commands/access/acl.ts',
        'splitWords(actions)',
        "splitWords(actions.replace(/, \\w+/g, ''))",
      ],
    ],
  },
  {
    name: 'unknownActionDropped',
    breaks: 'an unknown action is dropped instead of rejected',
    edits: [
      [
        'packages/acl/src/acl-syntax.ts',
        "itemsOf(fields.actions, 'actions')",
        "fields.actions.filter((one) => wordIn([...ACTIONS, 'All'], one))",
      ],
    ],
  },
  {
    name: 'blankInNameStored',
    breaks: 'a resource name with a space is stored',
    edits: [['packages/acl/src/acl-syntax.ts', 'if (character !== undefined)', 'if (false)']],
  },
  {
    name: 'repeatedOptionDropped',
    breaks: 'only one value of a repeated option counts',
    edits: [['packages/mqadmin/src/command-line.ts', 'if (isList)', 'if (false)']],
  },
  {
    name: 'remedyOverridesDeny',
    breaks: 'a remedy weakens a Deny',
    edits: [['packages/acl/src/acl-effects.ts', 'weakenedDenial(entries, added) ??', '']],
  },
  {
    name: 'remedyDropsActions',
    breaks: 'a remedy drops the actions of the entry that it replaces',
    edits: [['packages/acl/src/acl-effects.ts', '...(replaced?.actions ?? []), ', '']],
  },
  {
    name: 'remedyDropsAddresses',
    breaks: 'a remedy drops the source addresses of an entry',
    edits: [['packages/acl/src/acl-effects.ts', '...(isConfined && { sourceIps })', '']],
  },
  {
    name: 'remedyTakesWildcard',
    breaks: 'a remedy grants a wildcard that a client has sent as a name',
    edits: [['packages/acl/src/acl-effects.ts', '@+#-]', '@+#*-]']],
  },
  {
    name: 'remedyChangesAllBrokerGroups',
    breaks: 'a remedy changes all broker groups although their ACLs differ',
    edits: [
      ['packages/mqadmin/src/doctor/applications/acl-remedies.ts', 'isUnanimous ?', 'true ?'],
    ],
  },
  {
    name: 'differenceLiftsDeny',
    breaks: 'the remedy for differing ACLs lifts a Deny',
    edits: [
      [
        'packages/mqadmin/src/doctor/applications/access-differences.ts',
        'if (denial !== undefined)',
        'if (false)',
      ],
    ],
  },
  {
    name: 'importFallsBackToDefault',
    breaks: 'an imported ACL grants by default what the old one withheld',
    edits: [['packages/mqadmin/src/queries/old-acl.ts', 'withheld.length === 0', 'true']],
  },
])
