/**
 * The parts of a stack's record that only the leader writes: who may access it, its releases (deployments and
 * rollbacks), and its removed services.
 */
import { hash } from "node:crypto";
import type { KeptFile } from "../../../contract/api/stack-types.ts";
import {
  COMPOSE_LABEL,
  IMAGE_LABEL,
  STACK_LABEL,
  TEAM_LABEL,
} from "../../../contract/api/labels.ts";
import { labelOf, nameOf, ownerOf, type Annotated } from "../../../model/owner.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { allOf } from "../../../model/workload.ts";
import { codec, make } from "../../../proto/codec.ts";
import type {
  Annotations,
  Service,
  ServiceSpec,
  Stack,
  StackService,
  StackSpec,
} from "../../../proto/generated.ts";
import { hasUnrecordedSites } from "../../../model/former-sites.ts";
import { rememberedSpec } from "../../../model/site-protection.ts";
import { withFailureKept, withRelease } from "../../../model/release-state.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { redactServiceSpec } from "../redact.ts";

const REMOVED_MAX = 100;
const REMOVED_BYTES_MAX = 512 << 10;
const FILES_MAX = 20;
const PATH_CHARS_MAX = 500;

/** Lists each stored Compose file as `PATH@DIGEST`. Any operator can write `text`, so it may be malformed or too large. */
function filesIn(text: string): readonly string[] {
  try {
    return (JSON.parse(text) as { readonly Files: readonly KeptFile[] }).Files.slice(
      0,
      FILES_MAX,
    ).map(
      ({ Path, Data }) =>
        `${Path.slice(-PATH_CHARS_MAX)}@${hash("sha256", Buffer.from(Data, "base64")).slice(0, 12)}`,
    );
  } catch {
    return [];
  }
}

export function servicesOf(view: StoreView, stack: string): readonly Service[] {
  return [...view.service.by("stack", stack)];
}

export const isInComposeMode = ({ spec }: Service): boolean =>
  labelOf(spec, COMPOSE_LABEL) === "true";

/**
 * The annotations of a stack's record: the labels that all its services share. A user who is limited to such a label
 * can access the whole stack, and so may access the record.
 */
export function annotationsOf(
  name: string,
  services: readonly { readonly spec: Annotated | null }[],
): Annotations {
  const common = Object.entries(services[0]?.spec?.annotations?.labels ?? {}).filter(
    ([key, value]) =>
      (key === TEAM_LABEL || key === STACK_LABEL || !/^(?:skep|com\.docker)\./.test(key)) &&
      services.every(({ spec }) => spec?.annotations?.labels[key] === value),
  );
  return { name, labels: Object.fromEntries(common) };
}

/**
 * Whether the record must remember a removed service, because it had data or site settings. Volume copies count too:
 * its image may have declared a volume.
 */
function isMemorable(view: StoreView, spec: ServiceSpec): boolean {
  const hasCopies = view.volumeCopy.by("service", nameOf({ spec })).size > 0;
  const { sites = [], password = "", allow = [] } = spec.https ?? {};
  const hasSiteSettings = sites.length + password.length + allow.length > 0;
  return hasCopies || storageOf(spec.task).isWritable || hasSiteSettings;
}

/** The record's list of removed specs with `gone` added, bounded by count and size. The newest spec is kept whatever its size. */
function removedAfter(
  view: StoreView,
  earlier: readonly ServiceSpec[],
  gone: readonly Service[],
): readonly ServiceSpec[] {
  const names = new Set(gone.map(nameOf));
  const all = [
    ...earlier.filter((spec) => !names.has(nameOf({ spec }))),
    ...gone
      .flatMap((service) => redactServiceSpec(rememberedSpec(service)) ?? [])
      .filter((spec) => isMemorable(view, spec)),
  ];
  const kept: ServiceSpec[] = [];
  let bytes = 0;
  for (const spec of all.toReversed().slice(0, REMOVED_MAX)) {
    bytes += codec("ServiceSpec").encode(spec).length;
    if (kept.length > 0 && bytes > REMOVED_BYTES_MAX) break;
    kept.push(spec);
  }
  return kept.reverse();
}

/**
 * The record's fields about removed services. `removed` is the new list of specs, and `gone` are the services being
 * removed now.
 */
function withRemoved(
  stack: Stack,
  removed: readonly ServiceSpec[],
  gone: readonly Service[],
): Pick<Stack, "removed" | "removedVersions" | "areSitesRecorded"> {
  const versions = new Map([
    ...Object.entries(stack.removedVersions),
    ...gone.map((one) => [nameOf(one), one.meta?.version?.index ?? 0] as const),
  ]);
  const names = removed.map((spec) => nameOf({ spec }));
  return {
    removed,
    areSitesRecorded: !hasUnrecordedSites(stack),
    removedVersions: Object.fromEntries(names.map((name) => [name, versions.get(name) ?? 0])),
  };
}

/**
 * Identifies a service's program: its image repository and command. As in the planner, a built image is left out,
 * because it is named after its service.
 */
function programOf(spec: ServiceSpec | null): string {
  const {
    image = "",
    command,
    args,
  } = spec?.task?.runtime === "container" ? spec.task.container : {};
  const repository = (labelOf(spec, IMAGE_LABEL) || image).replace(/(?::[^/@]*)?(?:@.*)?$/, "");
  const stack = labelOf(spec, STACK_LABEL);
  const built = `${stack}-${nameOf({ spec }).slice(stack.length + 1)}`.toLowerCase();
  return JSON.stringify([repository === built ? "" : repository, command, args]);
}

export interface Deployment {
  readonly name: string;
  readonly spec: StackSpec;
  /** `present` are the stack's services before the deployment, `services` those after it, and `gone` those that it removes. */
  readonly present: readonly Service[];
  readonly services: readonly Service[];
  readonly gone: readonly Service[];
  readonly isRelease: boolean;
  /** For a rollback, the number of the release that it returns to. */
  readonly returnsTo?: number;
  readonly person: string;
  readonly timeMs: number;
}

/**
 * The volume entries that may be stored. An entry makes later deployments mount its volume, even an admin's, so it is
 * stored only for a volume that the stack was already allowed to mount. The name's prefix proves nothing, since
 * another stack's name may start alike.
 */
function ownVolumes(before: Stack, { spec, present, services }: Deployment): StackSpec["volumes"] {
  const own = new Set([
    ...(before.spec?.volumes.map(({ volume, name, path }) =>
      name !== volume || path ? volume : "",
    ) ?? []),
    ...[...present, ...services].flatMap((one) =>
      allOf(one.spec?.task, "mounts").map(({ source }) => source),
    ),
  ]);
  return spec.volumes.filter(
    ({ name, volume, path }) => own.has(volume) || (name === volume && !path),
  );
}

/**
 * The record with the failure of its latest release stored, if `services` are scaled to 0: without tasks, the failure
 * would no longer show.
 */
function withScalesNoted(
  view: StoreView,
  stack: Stack,
  services: readonly Service[],
  nowMs: number,
): Stack {
  const isAtZero = ({ spec }: Service): boolean =>
    spec?.mode === "replicated" && spec.replicated.replicas === 0;
  const ending = services
    .filter(isAtZero)
    .flatMap(({ id }) => view.service.get(id) ?? [])
    .filter((stored) => !isAtZero(stored));
  return ending.length > 0 ? withFailureKept(view, stack, ending, nowMs) : stack;
}

/** The record after a deployment. */
export function deployedRecord(
  view: StoreView,
  before: Stack | undefined,
  deployment: Deployment,
): Stack {
  const { name, spec, services, gone, isRelease, person, timeMs } = deployment;
  const stack = before ?? make("Stack", { id: name });
  // A removed service that is deployed again, under its own name or a new one, no longer needs its entry in `removed`.
  const live = new Map(services.map((one) => [nameOf(one), one]));
  const known = new Map(stack.spec?.services.map((one) => [one.name, one.formerNames]));
  const isBack = (removed: ServiceSpec): boolean => {
    const former = nameOf({ spec: removed });
    const isRenamedFrom = (one: StackService): boolean => {
      const renamed = live.get(one.name);
      if (!renamed || !one.formerNames.includes(former)) return false;
      // If the service dropped this name in an earlier deployment, the removed spec may be of another service that
      // took the name since.
      return (
        !known.get(one.name)?.includes(former) || programOf(renamed.spec) === programOf(removed)
      );
    };
    return live.has(former) || spec.services.some(isRenamedFrom);
  };
  const notices = spec.notices.map((one) => ({ ...one, timeMs: one.timeMs || timeMs }));
  const annotations = annotationsOf(name, services);
  // A team that gets the stack must not read the specs of another owner.
  const team = annotations.labels[TEAM_LABEL];
  const isReadable = (removed: ServiceSpec): boolean => !team || ownerOf(removed) === team;
  const removed = removedAfter(view, stack.removed, gone).filter(
    (one) => !isBack(one) && isReadable(one),
  );
  return {
    ...stack,
    spec: {
      ...spec,
      annotations,
      volumes: ownVolumes(stack, deployment),
      isCompose: services.some(isInComposeMode),
      notices,
    },
    releases:
      isRelease || !before
        ? withRelease(view, stack, { ...deployment, files: filesIn(spec.files) })
        : withScalesNoted(view, stack, services, timeMs).releases,
    ...withRemoved(stack, removed, gone),
    ...(spec.previous !== stack.spec?.previous && {
      previousWriter: make("StackWriter", { timeMs, person }),
    }),
  };
}

/** Whether everybody who may read the record could read the service too, and both have one owner. */
function mayRemember({ spec }: Stack, service: Service): boolean {
  const labels = Object.entries(spec?.annotations?.labels ?? {});
  return (
    ownerOf(spec) === ownerOf(service.spec) &&
    labels.every(([key, value]) => labelOf(service.spec, key) === value)
  );
}

/**
 * Drops from the record the labels that `service` has lost since it was deployed. That can only reduce who may read
 * the record.
 */
function narrowedTo(stack: Stack, service: Service): Stack {
  const { spec } = stack;
  if (!spec?.services.some(({ name }) => name === nameOf(service))) return stack;
  const labels = Object.entries(spec.annotations?.labels ?? {}).filter(
    ([key, value]) => key === TEAM_LABEL || labelOf(service.spec, key) === value,
  );
  const annotations = { name: stack.id, labels: Object.fromEntries(labels) };
  return { ...stack, spec: { ...spec, annotations } };
}

/**
 * Notes removed services in their stack's record, whichever client removes them. Removing the last service also clears
 * the rollback target, and deletes the record unless the stack leaves data or sites behind or is a team's project.
 */
export function noteRemoval(tx: Transaction, gone: readonly Service[], nowMs: number): void {
  const name = labelOf(gone[0]?.spec ?? null, STACK_LABEL);
  if (name === "") return;
  const stored = tx.view.stack.get(name);
  const isCompose = gone.some(isInComposeMode);
  // A removal creates a record only for a stack in Compose mode: one that was deployed with `swarm up`.
  if (!stored && !isCompose) return;
  const services = servicesOf(tx.view, name);
  const annotations = annotationsOf(name, services);
  const before = stored
    ? gone.reduce(narrowedTo, stored)
    : make("Stack", { id: name, spec: make("StackSpec", { annotations, isCompose }) });
  const remembered = gone.filter((service) => mayRemember(before, service));
  const removed = removedAfter(tx.view, before.removed, remembered);
  const isLast = services.length === gone.length;
  const hasNames = before.spec?.volumes.some((one) => one.name !== one.volume);
  const hasTeam =
    stored?.spec?.isCompose &&
    ownerOf(stored.spec) !== "" &&
    gone.some((one) => mayRemember(stored, one));
  const fields = withRemoved(before, removed, remembered);
  if (removed.length === 0 && !hasNames && !hasTeam && (isLast || !stored)) {
    if (stored) tx.remove("stack", stored);
    return;
  }
  const spec = isLast && before.spec ? { ...before.spec, previous: "" } : before.spec;
  if (stored)
    tx.update("stack", { ...withFailureKept(tx.view, stored, gone, nowMs), spec, ...fields });
  else tx.create("stack", { ...before, ...fields });
}

/**
 * If this write scales `service` to 0, stores the failure of its stack's latest release, which would no longer show
 * without tasks.
 */
export function noteScaleToZero(tx: Transaction, service: Service, nowMs: number): void {
  const stack = tx.view.stack.get(labelOf(service.spec, STACK_LABEL));
  const noted = stack && withScalesNoted(tx.view, stack, [service], nowMs);
  if (noted && noted !== stack) tx.update("stack", noted);
}
