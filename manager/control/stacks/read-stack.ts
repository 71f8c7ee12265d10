/** Everything that a deployment or a rollback is planned on, from one view of the store. */
import { hash } from "node:crypto";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { swarmRuleOf } from "../../../model/backup-schedule.ts";
import { labelOf, nameOf, type Annotated } from "../../../model/owner.ts";
import { configIds, networkIds, secretIds } from "../../../model/workload.ts";
import { codec, make } from "../../../proto/codec.ts";
import type { Config, Secret, Service, ServiceSpec, Stack } from "../../../proto/generated.ts";
import { withReleaseStates } from "../../../model/release-state.ts";
import { Coverage } from "../../store/backup-coverage.ts";
import type { StoreView } from "../../store/tables.ts";
import { readView, type Rpc } from "../context.ts";
import { hasLabel, matcher } from "../filter.ts";
import { redactSecret, redactService, redactServiceSpec, redactTask } from "../redact.ts";
import { withoutOutdated } from "./outdated.ts";
import { servicesOf } from "./record.ts";

const NO_BYTES = new Uint8Array(0);

/** Stored specs and data never change, and hashing a project's files can take tens of milliseconds. */
const digests = new WeakMap<object, string>();

function digestOf(key: object, bytes: () => Uint8Array): string {
  if (!digests.has(key)) digests.set(key, hash("sha256", bytes()));
  return digests.get(key) ?? "";
}

/**
 * A digest of a service's spec. `specVersion` cannot identify the spec: a stop changes the spec but not the version,
 * and an empty update does the reverse.
 */
export function specDigest({ spec }: Service): string {
  const shown = (): ServiceSpec => redactServiceSpec(spec) ?? make("ServiceSpec");
  return digestOf(spec ?? NO_BYTES, () => codec("ServiceSpec").encode(shown()));
}

/** A digest of a stack's record. It leaves out the states of the releases, which a controller changes between deployments. */
export function recordDigest(stack: Stack): string {
  const releases = stack.releases.map(({ number }) => make("StackRelease", { number }));
  return digestOf(stack, () => codec("Stack").encode({ ...stack, meta: null, releases }));
}

function dataDigest({ spec }: Secret | Config): string {
  return digestOf(spec?.data ?? NO_BYTES, () => spec?.data ?? NO_BYTES);
}

/** Whether a caller who is limited to `label` may access the object. */
export function isWithin(label: string, { spec }: { readonly spec: Annotated | null }): boolean {
  return label === "" || hasLabel(spec?.annotations?.labels ?? {}, label);
}

/** The stack's record, if the caller may access it. */
export function recordOf(
  view: StoreView,
  { name, label }: { readonly name: string; readonly label: string },
): Stack | undefined {
  const stack = view.stack.get(name);
  return stack && isWithin(label, stack) ? stack : undefined;
}

export const readStack: Rpc<"readStack"> = async (modules, request, call) => {
  const { name, label } = request;
  const view = await readView(modules, request.consistency, call);
  const nowMs = modules.clock.now();
  const stack = recordOf(view, request);
  const services = servicesOf(view, name).filter((one) => isWithin(label, one));
  const tasks = services
    .flatMap(({ id, preStart }) => (preStart?.jobId ? [id, preStart.jobId] : id))
    .flatMap((id) => [...view.task.by("service", id)]);
  const used = new Set([
    ...services
      .flatMap(({ spec, previousSpec }) => [spec?.task ?? null, previousSpec?.task ?? null])
      .flatMap((task) => [...networkIds(task), ...secretIds(task), ...configIds(task)]),
    ...services.flatMap(({ revisions }) => revisions.flatMap((one) => Object.keys(one.networks))),
    ...(stack?.removed ?? []).flatMap(({ task }) => networkIds(task)),
    ...tasks.flatMap(({ networks }) => networks.map(({ networkId }) => networkId)),
  ]);
  const select = <T extends { readonly id: string; readonly spec: Annotated | null }>(
    all: Iterable<T>,
    names: readonly string[],
  ): readonly T[] => {
    const wanted = new Set(names);
    return [...all].filter(
      (one) =>
        used.has(one.id) ||
        labelOf(one.spec, STACK_LABEL) === name ||
        [one.id, nameOf(one), nameOf(one).replace(/\.\d+$/, "")].some((ref) => wanted.has(ref)),
    );
  };
  const secrets = select(view.secret.all(), request.secrets).filter(({ internal }) => !internal);
  const configs = select(view.config.all(), request.configs);
  const ingress = [...view.network.all()].flatMap(({ id, spec }) => (spec?.ingress ? id : []));
  const isUpToDate = matcher({ view }, "task", make("ListFilter", { upToDate: true }));
  const coverage = new Coverage(view);
  const backups = services.flatMap((service) => {
    const own = coverage.of(service, nowMs, Boolean(call.caller.team));
    return own ? [[service.id, own] as const] : [];
  });
  const [cluster] = view.cluster.all();
  return {
    stack: stack ? withoutOutdated(view, withReleaseStates(view, stack, nowMs), nowMs) : null,
    recordDigest: stack ? recordDigest(stack) : "",
    services: services.map(redactService),
    backups: Object.fromEntries(backups),
    tasks: tasks.map(redactTask),
    upToDateTaskIds: tasks.filter(isUpToDate).map(({ id }) => id),
    networks: select(view.network.all(), [...request.networks, ...ingress]),
    secrets: secrets.map(redactSecret),
    configs: configs.map((one) => ({ ...one, spec: one.spec && { ...one.spec, data: NO_BYTES } })),
    digests: Object.fromEntries([
      ...services.map((one) => [one.id, specDigest(one)] as const),
      ...[...secrets, ...configs].map((one) => [one.id, dataDigest(one)] as const),
    ]),
    nodes: [...view.node.all()],
    backupSchedule: swarmRuleOf(cluster?.spec)?.cron ?? "",
  };
};
