/** The groups of the cluster with their members, and how much goes in and out. */
import type { ComponentChild } from 'preact'
import { askToChange } from './dialogs.ts'
import { Findings } from './findings.ts'
import { html } from './html.ts'
import { failure, responded, table } from './parts.ts'
import { Plot } from './plot.ts'
import { type BrokerNode, useCluster } from './rates.ts'
import { clock, since, size, tenths, whole } from './texts.ts'

export function ClusterView({ isReadOnly }: { isReadOnly: boolean }): ComponentChild {
  const { nodes, error, rates, atSeconds } = useCluster()
  const [times, puts, gots, sends] = rates
  if (nodes === undefined) return responded({ value: nodes, error }, () => undefined)
  const groups = Map.groupBy(nodes, ({ cluster, broker }) => `${cluster} / ${broker}`)
  const missing = nodes.filter(({ answers, refusal }) => !answers && refusal === undefined)
  const trouble = [...missing, ...leaderless(groups)].map(({ name }) => name).join()
  const stale = error && html`<p class="bad">What follows is from ${clock(atSeconds ?? 0)}.</p>`
  return html`
    ${failure(error)}
    ${error ? stale : html`<${Findings} trouble=${trouble} isReadOnly=${isReadOnly} />`}
    <div class=${error ? 'stale' : ''}>
      <div class="plots">
        <${Plot} title="Messages in, per second" times=${times} values=${puts} />
        <${Plot} title="Messages out, per second" times=${times} values=${gots} />
        <${Plot} title="99 % of sends within, ms" times=${times} values=${sends}
          text=${tenths} />
      </div>
      ${[...groups].map(([name, members]) => group(name, members, isReadOnly))}
    </div>`
}

/** Members of groups without a leader. */
function leaderless(groups: ReadonlyMap<string, readonly BrokerNode[]>): BrokerNode[] {
  return [...groups.values()].filter((members) => !members.some(({ id }) => id === 0)).flat()
}

const COLUMNS = ['Member', 'Role', '>Behind', '>Disk', 'Release', 'Up', '']

function group(name: string, members: readonly BrokerNode[], isReadOnly: boolean): ComponentChild {
  const leader = members.find(({ id }) => id === 0)
  const term = leader?.runtime?.raftTerm
  return html`<section class="card" aria-label=${name}>
    <h2>${name} <span class="quiet">${term !== undefined && `term ${term}`}</span></h2>
    ${leader === undefined && html`<p class="bad">It has no leader: it takes no messages now.</p>`}
    ${table(
      COLUMNS,
      members.map((member) => row(member, leader, isReadOnly)),
      '',
    )}
  </section>`
}

function row(
  member: BrokerNode,
  leader: BrokerNode | undefined,
  isReadOnly: boolean,
): readonly unknown[] {
  const { id, address, runtime, refusal } = member
  const name = html`<span title=${address}>${member.name}</span>`
  if (refusal !== undefined) {
    return [name, html`<span class="quiet" title=${refusal}>you may not see its figures</span>`]
  }
  if (runtime === undefined) {
    return [html`<b class="bad" title=${address}>${member.name}</b>`, html`<b class="bad">down</b>`]
  }
  const disk = Number(runtime.commitLogDiskRatio)
  const votes = runtime.raftRole !== undefined && member.learner !== true
  const canLead = id > 0 && !isReadOnly && votes
  return [
    name,
    role(member),
    behind(runtime, leader?.runtime),
    disk >= 0 ? `${whole(disk * 100)} %` : '',
    runtime.release ?? runtime.brokerVersionDesc,
    since(Number(runtime.bootTimestamp)),
    canLead && html`<button onClick=${() => makeLeader(member)}>Make leader</button>`,
  ]
}

function role({ id, learner }: BrokerNode): ComponentChild {
  if (id === 0) return html`<b class="good">leader</b>`
  if (learner === true) return html`<span title="It copies the log and has no vote.">learner</span>`
  return id > 0 ? 'follower' : html`<span class="bad">runs, and finds no leader</span>`
}

function behind(
  own: Readonly<Record<string, string>>,
  leading: Readonly<Record<string, string>> | undefined,
): string {
  const bytes = Number(leading?.commitLogMaxOffset) - Number(own.commitLogMaxOffset)
  if (Number.isNaN(bytes)) return ''
  // Members are asked one after another, so a busy log has grown between two answers.
  return bytes < 1024 * 1024 ? '0' : size(bytes)
}

function makeLeader({ broker, cluster, id, name }: BrokerNode): void {
  askToChange(
    'electMaster',
    {
      title: `Make ${name} the leader?`,
      text: 'Clients follow within a fraction of a second.',
      action: 'Make leader',
      done: () => {},
    },
    () => ({ brokerId: id, brokerName: broker, clusterName: cluster }),
  )
}
