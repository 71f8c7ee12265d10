import { abortable } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { messageOf } from "../../lib/errors.ts";
import { filtersQuery, type Call, type Engine } from "../../client/engine.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { AddressUsage, Host, Manager, NodeTimes } from "../api/skep-types.ts";
import type { Info, Node, SwarmInfo, Task } from "../../lib/docker-api/types.ts";
import { LEFT_VOLUMES_LABEL } from "../../lib/docker-api/volume-labels.ts";

/** Deadline for one response of swarmd, which itself waits three seconds for other managers. */
const ANSWER_LIMIT_MS = 8_000;

/** The responses of swarmd. Those that failed are undefined. */
export interface Facts {
  readonly nowMs: number;
  readonly swarm: SwarmInfo;
  readonly host: Host | undefined;
  readonly managers: readonly Manager[] | undefined;
  readonly nodes: readonly Node[] | undefined;
  readonly times: readonly NodeTimes[] | undefined;
  readonly services: readonly Service[] | undefined;
  /** The tasks that are on another node than the volumes of their slot. */
  readonly tasksAwayFromData?: readonly Task[] | undefined;
  readonly addressUsage?: AddressUsage | undefined;
  /** Errors by request. */
  readonly failures: Readonly<Record<string, string>>;
}

/** Reads this manager's own copy, because there may be no leader. */
const LOCAL = { consistency: "local" } as const;

/**
 * Sends all requests that describe the state of the swarm at once.
 * @throws SwarmError when swarmd does not answer at all
 */
export async function gatherFacts(
  engine: Engine,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<Facts> {
  const failures: Record<string, string> = {};
  const ask = async <T>(path: string, query?: Call["query"]): Promise<T> => {
    using limit = deadline(clock, ANSWER_LIMIT_MS, signal);

    const call = { method: "GET", path, ...(query ? { query } : {}) } as const;
    return await abortable(engine.request<T>(call), limit.signal);
  };
  const settle = async <T>(what: string, asked: Promise<T>): Promise<T | undefined> => {
    try {
      return await asked;
    } catch (error) {
      signal.throwIfAborted();
      failures[what] = messageOf(error);
      return undefined;
    }
  };
  const { Swarm: swarm } = await ask<Info>("/info");
  const isManager = swarm.ControlAvailable;
  const filters = filtersQuery({ [LEFT_VOLUMES_LABEL]: ["true"] });
  const [host, managers, nodes, times, services, addressUsage, tasksAwayFromData] =
    await Promise.all([
      settle("the host", ask<Host>("/skep/v1/host")),
      settle("managers", ask<readonly Manager[]>("/skep/v1/managers")),
      isManager ? settle("nodes", ask<readonly Node[]>("/nodes", LOCAL)) : undefined,
      isManager
        ? settle(
            "the nodes' certificates",
            ask<readonly NodeTimes[]>("/skep/v1/nodes/times", LOCAL),
          )
        : undefined,
      isManager
        ? settle("services", ask<readonly Service[]>("/services", { ...LOCAL, status: true }))
        : undefined,
      isManager
        ? settle("the networks' addresses", ask<AddressUsage>("/skep/v1/networks/usage", LOCAL))
        : undefined,
      // A manager of version 0.2.0 refuses the filter, and keeps no such record.
      isManager
        ? ask<readonly Task[]>("/tasks", { ...LOCAL, filters }).catch(() => undefined)
        : undefined,
    ]);
  const shared = { nowMs: clock.now(), swarm, host, managers, failures };
  return { ...shared, nodes, times, services, addressUsage, tasksAwayFromData };
}
