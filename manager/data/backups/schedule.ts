/** Backs up the local volumes of services that have a schedule. */
import { CLOCK_LOOK_MS, sleep } from "../../../lib/clock.ts";
import { nextRunAt } from "../../../lib/cron.ts";
import { deadline } from "../../../lib/deadline.ts";
import { messageOf, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { isWanted } from "../../../model/task-state.ts";
import { activeClaims, copyId, namesCopy } from "../../../model/volume-copies.ts";
import { replicaOf, volumeSources, volumesOf } from "../../../model/volume-mounts.ts";
import type {
  AccessInput,
  BackupStatus,
  ReachApi,
  Service,
  VolumeBackup,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";
import type { PlacedVolume } from "../incoming.ts";
import type { Client, DataModules } from "../modules.ts";
import { placeOf } from "../records/copy-draft.ts";
import { readCatalog } from "./catalog.ts";
import type { Exec } from "./command.ts";
import { ScheduledBackup } from "./store-backup.ts";

/** Maximum duration of one backup, because the others wait for it. */
const BACKUP_HOURS_MAX = 12;
/** Clocks of managers may differ by this much without an extra backup. */
const AHEAD_MS_MAX = 60_000;
/** How much of a warning is stored with the service. */
const WARNING_CHARS_MAX = 1_000;

export interface ScheduleModules extends DataModules {
  /** This manager. */
  readonly nodeId: string;
  /** Runs commands in tasks, and records them in the audit log. */
  readonly taskAccess: Pick<ReachApi, "open">;
}

/** A copy of a volume, and the replica for which it is backed up. */
interface Scheduled {
  readonly placed: PlacedVolume;
  readonly slot: number;
}

/** The first problem of each kind in one attempt. */
type Problems = { -readonly [Key in "error" | "warning" | "notCopied"]: BackupStatus[Key] };

async function* nothing(): AsyncIterable<AccessInput> {}

const nameOf = ({ spec }: Service): string => spec?.annotations?.name ?? "";

/** The volumes of the service's tasks. */
function mountedBy(view: StoreView, { id }: Service): readonly Scheduled[] {
  return [...view.task.by("service", id)].flatMap((task) => {
    const node = isWanted(task) ? view.node.get(task.nodeId) : undefined;
    const volumes = node ? volumesOf(task, node) : [];
    return volumes.map((volume) => ({ placed: { nodeId: task.nodeId, volume }, slot: task.slot }));
  });
}

/** The copies that the service's replicas currently use, including stopped replicas. */
function claimedBy(view: StoreView, service: Service): readonly Scheduled[] {
  const lookup = volumeLookupOf(view);
  return [...view.volumeCopy.by("service", nameOf(service))].flatMap((copy) =>
    activeClaims(copy)
      .filter(({ service: name, slot }) => {
        // The data of a global service is discarded with its node.
        if (name !== nameOf(service) || (slot === 0 && !view.node.get(copy.nodeId))) return false;
        const task = replicaOf(service, slot);
        return volumeSources(task.spec).some((source) => namesCopy(source, task, copy, lookup));
      })
      .map(({ slot }) => ({ placed: placeOf(copy), slot })),
  );
}

/** Each copy once, preferably with a replica that has a task there. Tasks count too, as there may be no records yet. */
function scheduledCopies(view: StoreView, service: Service): readonly Scheduled[] {
  const all = [...claimedBy(view, service), ...mountedBy(view, service)];
  return [
    ...new Map(all.map((one) => [copyId(one.placed.nodeId, one.placed.volume), one])).values(),
  ];
}

/**
 * Whether a backup is due. `sinceMs` is a time since which the service has had its schedule. A time in the future was
 * read from a clock that was ahead, and does not delay the next backup.
 */
export function isDue(
  rule: VolumeBackup,
  status: BackupStatus | null,
  { sinceMs, nowMs }: { readonly sinceMs: number; readonly nowMs: number },
): boolean {
  const lastMs = status?.triedAtMs ?? sinceMs;
  return lastMs > nowMs + AHEAD_MS_MAX || nextRunAt(rule, lastMs) <= nowMs;
}

/** The schedules of all services, while this manager leads. One backup is made at a time. */
export class VolumeBackups {
  readonly #modules: ScheduleModules;
  /** Since when the services have had their schedules, by id. */
  readonly #sinceMs = new Map<string, number>();

  constructor(modules: ScheduleModules) {
    this.#modules = modules;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    for (;;) {
      await sleep(clock, CLOCK_LOOK_MS, signal);
      const scheduled = [...store.view.service.all()].filter(({ spec }) => spec?.volumeBackup);
      for (const id of this.#sinceMs.keys())
        if (!store.view.service.get(id)?.spec?.volumeBackup) this.#sinceMs.delete(id);
      for (const { id } of scheduled) {
        const service = store.view.service.get(id);
        const rule = service?.spec?.volumeBackup;
        if (!rule) continue;
        const sinceMs = this.#sinceMs.get(id) ?? service.meta?.updatedAtMs ?? clock.now();
        this.#sinceMs.set(id, sinceMs);
        if (isDue(rule, service.backupStatus, { sinceMs, nowMs: clock.now() }))
          await this.#attempt(service, rule, signal);
      }
    }
  }

  async #attempt(service: Service, rule: VolumeBackup, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#modules;
    const [serviceId, triedAtMs] = [service.id, clock.now()];
    const problems = await this.#backUpAll(service, rule, signal);
    const { error, warning } = problems;
    if (error !== "") log.error({ serviceId, reason: error }, "volumes could not be backed up");
    if (warning !== "") log.warn({ serviceId, reason: warning }, "a backup has a warning");
    await store.update((tx) => {
      const now = tx.view.service.get(serviceId);
      const madeAtMs = error === "" ? triedAtMs : (now?.backupStatus?.madeAtMs ?? 0);
      if (now) tx.update("service", { ...now, backupStatus: { triedAtMs, madeAtMs, ...problems } });
    }, signal);
  }

  async #backUpAll(service: Service, rule: VolumeBackup, signal: AbortSignal): Promise<Problems> {
    const modules = this.#modules;
    const problems = { error: "", warning: "", notCopied: "" };
    const copies = scheduledCopies(modules.store.view, service);
    if (copies.length === 0) return { ...problems, error: "none of its replicas has a volume yet" };
    const catalog = await readCatalog(modules, nameOf(service), signal);
    const late = new SwarmError("deadline", `a backup took more than ${BACKUP_HOURS_MAX} hours`);
    for (const { placed, slot } of copies) {
      using limit = deadline(modules.clock, BACKUP_HOURS_MAX * 3_600_000, signal, late);
      const client: Client = {
        signal: limit.signal,
        inputs: nothing(),
        send: () => Promise.resolve(),
        report: ({ step, message = "" }) => {
          if (step === "warning") problems.warning ||= message.slice(0, WARNING_CHARS_MAX);
        },
      };
      const own = {
        replica: { serviceId: service.id, slot },
        exec: this.#exec(service, limit.signal),
      };
      const due = {
        ...own,
        service: nameOf(service),
        placed,
        rule,
        catalog,
        leaderId: modules.nodeId,
      };
      try {
        this.#mustHaveNode(placed);
        const notCopied = await new ScheduledBackup(due, modules, client).run();
        problems.notCopied ||= notCopied;
      } catch (failure) {
        signal.throwIfAborted();
        problems.error ||= messageOf(failure);
      }
    }
    return problems;
  }

  #mustHaveNode({ nodeId, volume }: PlacedVolume): void {
    const { view } = this.#modules.store;
    if (view.node.get(nodeId)) return;
    const hostname = view.volumeCopy.get(copyId(nodeId, volume))?.hostname || nodeId;
    const text = `volume ${volume.name} is on node ${hostname}, which was removed. Next: swarm volume recover ${shellWord(hostname)}`;
    throw new SwarmError("failed-precondition", text);
  }

  #exec(service: Service, signal: AbortSignal): Exec {
    const { nodeId, taskAccess } = this.#modules;
    const caller = { nodeId, role: "manager", clusterId: "", addr: "" } as const;
    return (_, ask) => {
      async function* inputs(): AsyncIterable<AccessInput> {
        yield { kind: "ask", ask: { ...ask, client: `backup schedule of ${nameOf(service)}` } };
      }
      return taskAccess.open(inputs(), { caller, signal });
    };
  }
}
