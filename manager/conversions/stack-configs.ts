/** Releases before 0.6.0 kept a stack's files and its previous release in two configs. Both move into the stack's record, unchanged. */
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { stackConfigOf, type StackConfig } from "../../contract/stack-configs.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { volumeSources } from "../../model/data/volume-mounts.ts";
import { nameOf, ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { Annotations, Config, Service, Stack, StackSpec } from "../../proto/generated.ts";
import { annotationsOf, isInComposeMode, servicesOf } from "../control/stacks/record.ts";
import { withRelease } from "../../model/release-state.ts";
import type { StoreView } from "../store/tables.ts";
import type { Conversion } from "./conversion.ts";
import { directoryVolumes, labelled, serviceEntries } from "./kept-files.ts";

interface Found extends StackConfig {
  readonly config: Config;
}

function recognise(config: Config): Found | undefined {
  const found = stackConfigOf(nameOf(config), config.spec?.annotations?.labels);
  return found && { ...found, config };
}

const createdAtMs = ({ meta }: Config): number => meta?.createdAtMs ?? 0;

function refusal(config: Config, cause: string): Error {
  const name = nameOf(config);
  return failedPrecondition(
    `config ${name} cannot become part of its stack's record, because ${cause}. ` +
      `Save it with "swarm config inspect ${name}", and remove it with "swarm config rm ${name}"`,
  );
}

function textOf(config: Config): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(config.spec?.data);
  } catch {
    throw refusal(config, "it is not UTF-8");
  }
}

/**
 * The labels that decide who may read the stack's record: users who are limited to one of them. A record that is
 * already stored gains no labels, and so no new readers.
 */
function accessOf(
  name: string,
  holders: readonly (Service | Config)[],
  stored: Stack | undefined,
): Annotations {
  const { labels } = annotationsOf(name, holders);
  const before = stored?.spec?.annotations?.labels ?? labels;
  const shared = Object.entries(labels).filter(([key, value]) => before[key] === value);
  return { name, labels: Object.fromEntries(shared) };
}

/** Refuses a config whose conversion would destroy something, or show it to another team. */
function check(view: StoreView, config: Config, team: string, stored: Stack | undefined): void {
  const [user] = view.service.by("config", config.id);
  if (user) throw refusal(config, `service ${nameOf(user)} mounts it`);
  // The config of an admin's deployment has no team, even if the services have one.
  if (![team, ""].includes(ownerOf(config.spec)) || (stored && ownerOf(stored.spec) !== team))
    throw refusal(config, "the stack has another owner");
  if ((stored?.releases.at(-1)?.timeMs ?? 0) > createdAtMs(config))
    throw refusal(config, "the record is from a later deployment");
}

/** The record with the files in `config`, and with what they say about the services. */
function withFiles(
  view: StoreView,
  stack: Stack,
  spec: StackSpec,
  config: Config,
  services: readonly Service[],
): Stack {
  const files = textOf(config);
  const specs = services.flatMap((one) => one.spec ?? []);
  const entries = new Map(spec.services.map((one) => [one.name, one]));
  for (const one of serviceEntries(stack.id, specs.map(labelled), files))
    entries.set(one.name, { ...one, formerNames: entries.get(one.name)?.formerNames ?? [] });
  const mounted = new Set(specs.flatMap(({ task }) => volumeSources(task)));
  const known = new Set(spec.volumes.flatMap(({ name, volume }) => [name, volume]));
  const added = directoryVolumes(stack.id, files).filter(
    ({ name }) => mounted.has(name) && !known.has(name),
  );
  const volumes = [...spec.volumes, ...added];
  return {
    ...stack,
    spec: { ...spec, files, services: [...entries.values()], volumes },
    releases: withRelease(view, stack, { services, timeMs: createdAtMs(config), person: "" }),
  };
}

/**
 * The record with the rollback target from `config`. No person is recorded as its writer, because converting it does
 * not vouch for its content. The change history says who created the config.
 */
function withPrevious(stack: Stack, config: Config): Stack {
  const origin = { timeMs: createdAtMs(config), configId: config.id, configName: nameOf(config) };
  return {
    ...stack,
    spec: stack.spec && { ...stack.spec, previous: textOf(config) },
    previousWriter: make("StackWriter", origin),
  };
}

export const stackConfigs: Conversion = {
  name: "stacks in configs",
  kind: "stack",
  pending: (view) => [...view.config.keys("stackRecord")],
  // `swarm migrate` brings such configs along from Docker's swarm mode, and labels them once their services exist.
  watches: "config",
  convert(tx, name) {
    const { view } = tx;
    const found = [...view.config.by("stackRecord", name)]
      .flatMap((config) => recognise(config) ?? [])
      .toSorted((a, b) => b.number - a.number);
    if (found.length === 0) return;
    const configs = found.map(({ config }) => config);
    const stored = view.stack.get(name);
    const services = servicesOf(view, name);
    const holders = services.length > 0 ? services : configs;
    const team = annotationsOf(name, holders).labels[TEAM_LABEL] ?? "";
    for (const config of configs) check(view, config, team, stored);

    const before = stored?.spec ?? make("StackSpec");
    const isCompose = services.length > 0 ? services.some(isInComposeMode) : before.isCompose;
    const spec = { ...before, annotations: accessOf(name, holders, stored), isCompose };
    let stack: Stack = { ...(stored ?? make("Stack", { id: name })), spec };
    const files = found.find(({ part }) => part === "files");
    const previous = found.find(({ part }) => part === "previous");
    if (files) stack = withFiles(view, stack, spec, files.config, services);
    if (previous) stack = withPrevious(stack, previous.config);

    if (stored) tx.update("stack", stack);
    else tx.create("stack", stack);
    for (const config of configs) tx.remove("config", config);
  },
};
