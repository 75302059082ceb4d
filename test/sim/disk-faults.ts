/**
 * Replaces disks by empty ones and by backups, in any number. The one thing it avoids is what
 * guarantees.md lists as undetectable: so many new disks that they may found a group of their own
 * while a partition hides the existing one.
 */
import type { Random } from '@ringledger/base'
import { Ending } from './ending.ts'
import type { Group } from './group.ts'
import type { Backup, Machine } from './machine.ts'

export class DiskFaults {
  readonly #world: Group
  readonly #random: Random
  readonly #backups = new Map<Machine, Backup>()

  constructor(world: Group, random: Random) {
    this.#world = world
    this.#random = random
  }

  backUp(machine: Machine): void {
    if (machine.up && !machine.isCorrupt) {
      this.#backups.set(machine, machine.backUp())
    }
  }

  /** The group has another id now. */
  forgetBackups(): void {
    this.#backups.clear()
  }

  /** Stops the machine and replaces its disk. Returns false if it has left it alone. */
  replace(machine: Machine): boolean {
    const backup = this.#random() < 0.5 ? this.#backups.get(machine) : undefined
    if (!mayReplace(this.#world, machine, backup)) return false
    machine.stop(Ending.power, this.#random() < 0.5)
    machine.replaceDisk(backup)
    return true
  }
}

/** Whether every new disk would still need the vote of a replica that knows the group. */
export function mayReplace(world: Group, machine: Machine, backup?: Backup): boolean {
  const { machines, settings } = world
  const isNew = (name: string): boolean =>
    name === machine.name || machines.some((one) => one.name === name && one.isNew)
  const mayFound = (voters: readonly string[]): boolean => {
    const needed = settings.foundsByMajority ? Math.floor(voters.length / 2) + 1 : voters.length
    return voters.length > 0 && voters.filter(isNew).length >= needed
  }
  const own = backup?.configurations ?? [machine.configuredVoters]
  const others = machines.filter((one) => one !== machine && one.isNew)
  return ![...own, ...others.flatMap((one) => one.configurations)].some(mayFound)
}
