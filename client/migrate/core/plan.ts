import type { Obstacle } from "../../hosts/prerequisites.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import { notesOf } from "./findings.ts";
import {
  dataOf,
  firstManagerOf,
  hasData,
  type MovedNode,
  type MovedService,
  type Product,
  type Snapshot,
} from "./snapshot.ts";

/** Seconds to stop the services and change the swarm, and to start one more container on a host. */
const SWITCH_SECONDS = 8;
const TASK_SECONDS = 0.5;

/** The answer of `swarm migrate plan --format json`. */
export interface Plan {
  readonly Target: Product;
  /** In the order in which they leave the old swarm. */
  readonly Hosts: readonly {
    readonly Hostname: string;
    readonly Destination: string;
    readonly Role: string;
    readonly Tasks: number;
  }[];
  /** The host on which the new swarm begins. */
  readonly FirstManager: string;
  /** In the order in which they stop. They start in the reverse order. */
  readonly Services: readonly {
    readonly Name: string;
    readonly Tasks: number;
    readonly IsFinishedJob: boolean;
    readonly Data: readonly string[];
    /** Where its replicas start. */
    readonly DataHosts: readonly string[];
    /** Each copy of its local volumes, also on other hosts. */
    readonly Copies: readonly {
      readonly Volume: string;
      readonly Hostname: string;
      readonly State?: string | undefined;
    }[];
  }[];
  readonly Networks: readonly string[];
  readonly Configs: readonly string[];
  readonly Secrets: readonly string[];
  /** Containers outside services that are connected to the new networks. */
  readonly Containers: readonly string[];
  /** An estimate for programs that stop and start at once, and the extra time if they ignore the stop signal. */
  readonly DowntimeSeconds: number;
  readonly GraceSeconds: number;
  readonly Notes: readonly Obstacle[];
  readonly Blockers: readonly Obstacle[];
}

/** The nodes in the order in which they leave: workers, managers, and the last manager. */
export function leavingOrder({ nodes, lastManager }: Snapshot): readonly MovedNode[] {
  const rank = ({ hostname, spec }: MovedNode): number =>
    hostname === lastManager ? 2 : Number(spec.Role === "manager");
  return nodes.toSorted((a, b) => rank(a) - rank(b));
}

/**
 * The groups of services that stop one after the other. Those with data stop last, because the others may need them.
 */
export function stoppingOrder({ services }: Snapshot): readonly (readonly MovedService[])[] {
  const running = services.filter(({ completions }) => completions === undefined);
  return [running.filter((service) => !hasData(service)), running.filter(hasData)];
}

/** The longest time that a task of the services may take to stop, milliseconds. */
export function graceMsOf(services: readonly MovedService[]): number {
  const graces = services.map(({ spec }) => spec.TaskTemplate.ContainerSpec?.StopGracePeriod);
  return Math.max(
    0,
    ...graces.map((ns) => (ns === undefined ? DEFAULTS.stopGraceMs : ns / NS_PER_MS)),
  );
}

/** Describes the move of `snapshot` to `target`. `notes` are added to those that follow from the snapshot. */
export function planOf(
  snapshot: Snapshot,
  target: Product,
  Blockers: readonly Obstacle[],
  notes: readonly Obstacle[] = [],
): Plan {
  const { services, networks, configs, secrets, containers } = snapshot;
  const tasks = services.flatMap(({ runningOn }) => runningOn);
  const Hosts = leavingOrder(snapshot).map(({ hostname, destination, spec }) => ({
    Hostname: hostname,
    Destination: destination,
    Role: spec.Role,
    Tasks: tasks.filter((host) => host === hostname).length,
  }));
  const groups = stoppingOrder(snapshot);
  const finished = services.filter(({ completions }) => completions !== undefined);
  const busiest = Math.max(0, ...Hosts.map(({ Tasks }) => Tasks));
  return {
    Target: target,
    Hosts,
    FirstManager: firstManagerOf(snapshot),
    Services: [...groups.flat(), ...finished].map((service) => ({
      Name: service.name,
      Tasks: service.runningOn.length,
      IsFinishedJob: service.completions !== undefined,
      Data: dataOf(service.spec),
      DataHosts: hasData(service)
        ? [...new Set([...service.slots, ...service.runningOn])].filter(Boolean)
        : [],
      Copies: (service.copies ?? []).map(({ volume, hostname, state }) => ({
        Volume: volume,
        Hostname: hostname,
        State: state,
      })),
    })),
    Networks: networks.map(({ Name }) => Name),
    Configs: configs.map(({ Name }) => Name),
    Secrets: secrets.map(({ Name }) => Name),
    Containers: [...new Set(containers.map(({ name, hostname }) => `${name} on ${hostname}`))],
    DowntimeSeconds: Math.ceil(SWITCH_SECONDS + TASK_SECONDS * busiest),
    GraceSeconds: Math.ceil(groups.reduce((sum, group) => sum + graceMsOf(group), 0) / 1_000),
    Notes: [...notesOf(snapshot, target), ...notes],
    Blockers,
  };
}
