import { send, type Api } from "../../../client/api.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { readService, writeService, type WriteOptions } from "../../../client/calls/services.ts";
import { apiOf, givenFlags, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { parseSidecar } from "../../flags/containers.ts";
import { parseMount } from "../../flags/mount.ts";
import {
  boolFlag,
  fromEnvironment,
  listFlag,
  repeatedFlag,
  textFlag,
  valueFlag,
} from "../../flags/option.ts";
import { parsePublish } from "../../flags/port.ts";
import {
  parseCapability,
  parseFileReference,
  parseGenericResource,
  parseHostMapping,
  parseNetwork,
  parsePlacementPreference,
  parseUlimit,
} from "../../flags/references.ts";
import { invalid } from "../../../lib/errors.ts";
import { splitWords } from "../../../lib/words.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { watchService } from "../../progress/watch.ts";
import { containersToPin, withContainerFlags } from "../../service/containers.ts";
import { addSharedFlags, type RunFlags } from "../../service/flags.ts";
import { resolveConfigs, resolveNetworks, resolveSecrets } from "../../service/lookups.ts";
import { pinImages, registryHeaders } from "../../../client/calls/pin-image.ts";
import { printPlan } from "../../service/plan.ts";
import { readLogins } from "../../service/registry-logins.ts";
import { workOf } from "../../work.ts";
import { configsOf, unmatchedRemovals, secretsOf, type Attached } from "../../spec/removals.ts";
import type { UpdateFlags } from "../../spec/service-flags.ts";
import { updateServiceSpec, type UpdateLookups } from "../../spec/update.ts";

type AllFlags = UpdateFlags & RunFlags;

export function addServiceUpdate(command: SwarmCommand, context: Context): void {
  command.argument("SERVICE");
  addUpdateFlags(addSharedFlags(command)).action(async (name: string, flags: AllFlags) => {
    const action = steeringOf(flags, command);
    if (flags.rollback) refuseChanges(command);
    const api = await apiOf(command, context);
    if (!flags.detach && !flags.plan && action !== "pause") await mustReportRollouts(api);
    if (action) await steer(name, action, flags, api, context);
    else await runUpdate(name, flags, api, context);
  });
}

async function runUpdate(name: string, given: AllFlags, api: Api, context: Context): Promise<void> {
  const flags = { ...given, envAdd: given.envAdd && fromEnvironment(given.envAdd, context) };
  if (flags.plan) {
    const service = await readService(api, name);
    const { spec } = await specOf(service, flags, await readLookups(api, flags), api, context);
    return printPlan(api, spec, service, context);
  }
  const id = await readModifyWrite(async () => {
    const service = await readService(api, name);
    const warnings = flags.rollback
      ? await writeService(api, service, service.Spec, { rollback: "previous" })
      : await change(service, flags, api, context);
    for (const warning of warnings) context.err.write(`${warning}\n`);
    return service.ID;
  }, context);
  context.out.write(`${name}\n`);
  const options = { isQuiet: flags.quiet === true, isRollback: flags.rollback === true };
  if (!flags.detach) await watchService(api, id, context, options);
}

type Steering = "abort" | "continue" | "pause";

/** Flags that may be given with `--continue`, `--pause` and `--abort`. */
const WATCH_FLAGS = ["--detach", "--quiet"];

/** A rollback restores the previous spec as it was, with its image and its login to the registry. */
function refuseChanges(command: SwarmCommand): void {
  const allowed = [...WATCH_FLAGS, "--rollback", "--plan", "--no-resolve-image"];
  const other = givenFlags(command).find((flag) => !allowed.includes(flag));
  if (other !== undefined)
    throw invalid(
      `other flags may not be combined with --rollback: give ${other} in a separate command`,
    );
}

/** The requested action on the running update; undefined if they change the service instead. */
function steeringOf(flags: AllFlags, command: SwarmCommand): Steering | undefined {
  const action = (["abort", "continue", "pause"] as const).find((one) => flags[one]);
  if (!action) return undefined;
  if (givenFlags(command).every((one) => one === `--${action}` || WATCH_FLAGS.includes(one)))
    return action;
  throw invalid(
    `--${action} only controls the running update: make other changes in a separate command`,
    { details: { reason: "conflicting-options", field: `--${action}` } },
  );
}

async function steer(
  name: string,
  action: Steering,
  { detach, quiet }: RunFlags,
  api: Api,
  context: Context,
): Promise<void> {
  const { ID: id, UpdateStatus } = await readService(api, name);
  await send(api, `POST /skep/v1/services/:id/${action}`, { id });
  context.out.write(`${name}\n`);
  if (detach || action === "pause") return;
  await watchService(api, id, context, {
    isQuiet: quiet === true,
    isRollback: action === "abort" || UpdateStatus?.State === "rollback_paused",
  });
}

async function change(
  service: Service,
  flags: AllFlags,
  api: Api,
  context: Context,
): Promise<readonly string[]> {
  const lookups = await readLookups(api, flags);
  const { spec, headers } = await specOf(service, flags, lookups, api, context);
  const options: WriteOptions = flags.withRegistryAuth ? { headers } : { registryAuthFrom: "spec" };
  const warnings = await writeService(api, service, spec, options);
  return [...unmatchedRemovals(service.Spec, flags, lookups), ...warnings];
}

/** Applies the flags to a service's spec. `headers` has the login to its registry. */
async function specOf(
  service: Service,
  flags: AllFlags,
  lookups: UpdateLookups,
  api: Api,
  context: Context,
): Promise<{
  readonly spec: Service["Spec"];
  readonly headers?: Readonly<Record<string, string>>;
}> {
  if (flags.rollback) return { spec: service.PreviousSpec ?? service.Spec };
  await refuseUnknownRemovals(service, flags, api);
  const updated = updateServiceSpec(service.Spec, flags, lookups);
  const spec = await withContainerFlags(updated, flags, api, context);
  const logins = flags.withRegistryAuth ? await readLogins(context) : undefined;
  const headers = await registryHeaders(spec, logins);
  const only = containersToPin(flags);
  if (flags.resolveImage === false) return { spec, headers };
  return {
    spec: await pinImages(workOf(api, context), spec, { logins, only, before: service.Spec }),
    headers,
  };
}

/** Throws when the swarm has no secret or config with a name that is to be removed: the name was mistyped. */
async function refuseUnknownRemovals(
  { Spec }: Service,
  { secretRm = [], configRm = [] }: UpdateFlags,
  api: Api,
): Promise<void> {
  const refuse = (
    kind: "secret" | "config",
    attached: readonly Attached[],
    wanted: readonly string[],
  ) =>
    wanted
      .filter((text) => !attached.some(({ id, name }) => text === id || text === name))
      .map((text) => send(api, `GET /${kind}s/:id`, { id: text }));
  await Promise.all([
    ...refuse("secret", secretsOf(Spec), secretRm),
    ...refuse("config", configsOf(Spec), configRm),
  ]);
}

async function readLookups(api: Api, flags: UpdateFlags): Promise<UpdateLookups> {
  const [networksAdd, networksRm, secretsAdd, configsAdd] = await Promise.all([
    resolveNetworks(api, flags.networkAdd),
    Promise.all((flags.networkRm ?? []).map((name) => findNetwork(api, name))),
    resolveSecrets(api, flags.secretAdd),
    resolveConfigs(api, flags.configAdd),
  ]);
  return { networksAdd, networksRm, secretsAdd, configsAdd };
}

async function findNetwork(api: Api, name: string): Promise<Attached> {
  const network = await send(api, "GET /networks/:id", { id: name, query: { scope: "swarm" } });
  return { id: network.Id, name: network.Name };
}

export function addUpdateFlags(command: SwarmCommand): SwarmCommand {
  addPlainEdits(command);
  addParsedEdits(command);
  return command.addOptions(
    boolFlag("abort", "Abort the running update and return to the last good specification"),
    valueFlag("args", "command", "Service command args", splitWords),
    boolFlag("continue", "Continue an update that waits or is paused"),
    boolFlag("force", "Force update even if no changes require it"),
    textFlag("image", "Service image tag"),
    boolFlag("pause", "Pause the running update"),
    boolFlag("rollback", "Rollback to previous specification"),
  );
}

/** Lists of strings: the name of the flag, and the description of an element. */
const PLAIN_EDITS = [
  ["container-label", "a container label"],
  ["dns", "a custom DNS server"],
  ["dns-option", "a DNS option"],
  ["dns-search", "a custom DNS search domain"],
  ["env", "an environment variable"],
  ["group", "a supplementary user group of the container"],
  ["label", "a label"],
  ["sysctl", "a Sysctl option"],
] as const;

function addPlainEdits(command: SwarmCommand): void {
  for (const [name, what] of PLAIN_EDITS) {
    command.addOption(listFlag(`${name}-add`, `Add or update ${what}`));
    command.addOption(listFlag(`${name}-rm`, `Remove ${what}`));
  }
}

function addParsedEdits(command: SwarmCommand): void {
  command.addOptions(
    repeatedFlag("cap-add", "list", "Add Linux capabilities", parseCapability),
    repeatedFlag("cap-drop", "list", "Drop Linux capabilities", parseCapability),
    listFlag("constraint-add", "Add or update a placement constraint"),
    listFlag("constraint-rm", "Remove a placement constraint"),
    repeatedFlag("config-add", "config", "Add a config file", parseFileReference),
    listFlag("config-rm", "Remove a configuration file"),
    repeatedFlag(
      "generic-resource-add",
      "list",
      "Add or update a Generic resource",
      parseGenericResource,
    ),
    listFlag("generic-resource-rm", "Remove a Generic resource"),
    repeatedFlag("host-add", "list", "Add a custom host-to-IP mapping", parseHostMapping),
    listFlag("host-rm", 'Remove a custom host-to-IP mapping ("host:ip")'),
    repeatedFlag("mount-add", "mount", "Add or update a mount", parseMount),
    listFlag("mount-rm", "Remove a mount by its target path"),
    repeatedFlag("network-add", "network", "Add a network", parseNetwork),
    listFlag("network-rm", "Remove a network"),
    repeatedFlag(
      "placement-pref-add",
      "pref",
      "Add a placement preference",
      parsePlacementPreference,
    ),
    repeatedFlag(
      "placement-pref-rm",
      "pref",
      "Remove a placement preference",
      parsePlacementPreference,
    ),
    repeatedFlag("publish-add", "port", "Add or update a published port", parsePublish),
    repeatedFlag("publish-rm", "port", "Remove a published port by its target port", parsePublish),
    repeatedFlag("secret-add", "secret", "Add a secret", parseFileReference),
    listFlag("secret-rm", "Remove a secret"),
    repeatedFlag(
      "sidecar-add",
      "sidecar",
      "Add a sidecar, or update the given fields of one (name=NAME,image=IMAGE; also command, env and more)",
      parseSidecar,
    ),
    listFlag("sidecar-rm", "Remove a sidecar by its name"),
    repeatedFlag("ulimit-add", "ulimit", "Add or update a ulimit option", parseUlimit),
    listFlag("ulimit-rm", "Remove a ulimit option"),
  );
}
