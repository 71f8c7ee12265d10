import { startSpecRun, type Command } from "../../../client/calls/exec.ts";
import { readDotEnv } from "../../../compose/dot-env.ts";
import { Problems } from "../../../compose/problems.ts";
import { removeInOrder } from "../../../client/stack/intents.ts";
import { withContainer } from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import type { Port } from "../../../contract/api/types.ts";
import { invalid } from "../../../lib/errors.ts";
import { splitWords } from "../../../lib/words.ts";
import type { SwarmCommand } from "../../command.ts";
import {
  addComposeCommandFlags,
  composeCommandOf,
  type ComposeCommandFlags,
} from "../../compose/command-flags.ts";
import { prepareRun, startDependencies, withSharing, type OneOff } from "../../compose/one-off.ts";
import { openProject, serviceNamed, type Project } from "../../compose/project.ts";
import { quietly } from "../../compose/quietly.ts";
import { deployedOf } from "../../compose/stopping.ts";
import { readText, type Context } from "../../context.ts";
import { boolFlag, choiceFlag, listFlag, repeatedFlag, textFlag } from "../../flags/option.ts";
import { parsePublish } from "../../flags/port.ts";
import { refusedFlags } from "../../flags/refused.ts";
import { editCapabilities } from "../../spec/edit.ts";
import { knownVolumes } from "../../stack/data-directories.ts";
import { stackWorkOf } from "../../stack/stack-work.ts";
import { attach } from "../../task-access/attach.ts";
import { buildServices } from "./build.ts";
import type { ResolveImage } from "../../../contract/api/stack-types.ts";

interface VolumeFlag {
  readonly key: string;
  readonly Target: string;
  readonly ReadOnly: boolean;
}

interface Flags extends ComposeCommandFlags {
  readonly build?: boolean;
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly data?: readonly string[];
  readonly deps: boolean;
  readonly detach?: boolean;
  readonly entrypoint?: string;
  readonly envFromFile?: readonly string[];
  readonly label?: readonly string[];
  readonly publish?: readonly (readonly Port[])[];
  readonly pull?: Exclude<ResolveImage, "changed"> | "missing";
  readonly quiet?: boolean;
  readonly removeOrphans?: boolean;
  readonly rm?: boolean;
  readonly servicePorts?: boolean;
  readonly useAliases?: boolean;
  readonly volume?: readonly VolumeFlag[];
}

function parseVolume(text: string): VolumeFlag {
  const [, key, Target, mode] = /^(\w[\w.-]*):(\/[^:]*)(?::(ro|rw))?$/.exec(text) ?? [];
  if (key && Target) return { key, Target, ReadOnly: mode === "ro" };
  throw new Error(
    "use VOLUME:PATH[:ro]. The task may run on another machine, which has none of your files: redirect its input or output, or use swarm cp",
  );
}

/**
 * Adds the mounts of `--volume`. Each volume must exist or be in the files, because nothing would later refer to the
 * data in a new one.
 */
async function withVolumes(
  spec: ServiceSpec,
  wanted: readonly VolumeFlag[],
  { api, name }: Project,
  volumes: readonly RecordedVolume[],
): Promise<ServiceSpec> {
  if (wanted.length === 0) return spec;
  const known = (await knownVolumes(api)).map(({ Name }) => ({ Name, Volume: Name }));
  const added = wanted.map(({ key, Target, ReadOnly }) => {
    const [found]: readonly RecordedVolume[] = [`${name}_${key}`, key].flatMap((one) =>
      [...volumes, ...known].filter(({ Name }) => Name === one),
    );
    if (!found) throw invalid(`no such volume: ${key}. Next: swarm volume ls`);
    const VolumeOptions = found.Subpath ? { Subpath: found.Subpath } : undefined;
    return { Type: "volume" as const, Source: found.Volume, Target, ReadOnly, VolumeOptions };
  });
  const kept = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    (mount) => !added.some(({ Target }) => Target === mount.Target),
  );
  return withContainer(spec, { Mounts: [...kept, ...added] });
}

/** As in Compose, another entrypoint also drops the service's command. */
function withFlags(spec: ServiceSpec, { words, user, dir }: Command, flags: Flags): ServiceSpec {
  const { entrypoint, capAdd = [], capDrop = [], label = [], publish } = flags;
  const { CapabilityAdd = [], CapabilityDrop = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const capabilities = editCapabilities(
    { add: CapabilityAdd, drop: CapabilityDrop },
    capAdd,
    capDrop,
  );
  const program = splitWords(entrypoint ?? "");
  const changed = withContainer(spec, {
    ...(entrypoint !== undefined && { Command: program.length > 0 ? program : words, Args: [] }),
    ...(words.length > 0 && (entrypoint === undefined || program.length > 0) && { Args: words }),
    ...(user && { User: user }),
    ...(dir && { Dir: dir }),
    ...(capAdd.length + capDrop.length > 0 && {
      CapabilityAdd: capabilities.add,
      CapabilityDrop: capabilities.drop,
    }),
    // Drop the service's container labels: a proxy that finds its backends by labels would send traffic to the run.
    Labels: Object.fromEntries(label.map((one) => [...one.split(/=(.*)/s, 2), ""].slice(0, 2))),
  });
  return publish ? { ...changed, EndpointSpec: { Ports: publish.flat() } } : changed;
}

async function variablesIn(paths: readonly string[], context: Context): Promise<string[]> {
  const entries: string[] = [];
  const problems = new Problems();
  for (const path of paths) {
    const text = await readText(path, context);
    for (const [name, value] of readDotEnv(text, path, (one) => context.env[one], problems))
      entries.push(`${name}=${value}`);
  }
  problems.throwErrors();
  return entries;
}

/** A sidecar that has left the files stays, because only an update of its owner could remove it. */
function removeOrphans({ api, services }: Project, context: Context): Promise<void> {
  const orphans = services.filter(({ isOrphan, key, owner }) => isOrphan && key === owner);
  const Services = deployedOf(orphans).map(({ ID }) => ID);
  return removeInOrder(stackWorkOf(api, context), { Services });
}

async function run(
  command: SwarmCommand,
  [key = "", ...words]: readonly string[],
  flags: Flags,
  context: Context,
): Promise<void> {
  if (flags.detach && (flags.interactive || flags.tty))
    throw invalid("nothing can attach to a detached run, so it has no --interactive or --tty");
  const asked = composeCommandOf(
    words,
    flags.detach ? { ...flags, interactive: false } : flags,
    context,
  );
  if (flags.entrypoint?.trim() === "" && asked.words.length === 0)
    throw invalid("name the command to run: with an empty entrypoint, there is none");
  const entries = [...(await variablesIn(flags.envFromFile ?? [], context)), ...asked.env];
  const env = [...new Map(entries.map((one) => [one.split("=", 1)[0], one])).values()];
  // Only the command writes to standard output.
  const aside = { ...context, out: context.err };
  const project = await openProject(command, aside, [key], "required");
  const service = serviceNamed(project, key);
  if (service.isOrphan) throw invalid(`no such service: ${key} is deployed, but not in the files`);
  if (service.owner !== service.key)
    throw invalid(
      `${key} runs only inside the tasks of ${service.owner}. Next: swarm compose exec ${key} COMMAND`,
    );
  const { pull = "missing", data = [] } = flags;
  const resolveImage = pull === "missing" ? "changed" : pull;
  const oneOff: OneOff = { project, service, building: "needed", resolveImage, data };
  const { spec, volumes } = await quietly(flags, aside, async (inner) => {
    // Build as `swarm compose build` does, so that the next deployment uses this image too. Otherwise old code would
    // serve data that the new code has migrated.
    if (flags.build)
      await buildServices(command, [key], { cache: true, withDependencies: flags.deps }, inner);
    if (flags.removeOrphans) await removeOrphans(project, inner);
    if (flags.deps) await startDependencies(command, oneOff, inner);
    return prepareRun(command, oneOff, inner);
  });
  const mounted = await withVolumes(spec, flags.volume ?? [], project, volumes);
  const request = {
    ...asked,
    env,
    spec: withSharing(oneOff, withFlags(mounted, asked, flags)),
    publishesPorts: Boolean(flags.servicePorts ?? flags.publish),
    usesAliases: flags.useAliases ?? false,
    detached: flags.detach ? { removesFailed: flags.rm ?? false } : undefined,
  };
  const socket = await startSpecRun(project.api, request, context.terminal.size(), context.client);
  await attach(socket, { ...asked, isOneOff: true }, context);
}

export function addComposeRun(command: SwarmCommand, context: Context): void {
  addComposeCommandFlags(command.argument("SERVICE").argument("[COMMAND]")).addOptions(
    boolFlag("build", "Build the images first"),
    listFlag("cap-add", "Add Linux capabilities"),
    listFlag("cap-drop", "Drop Linux capabilities"),
    listFlag("data", "Answer a question about data for this run, as for swarm up"),
    boolFlag("d,detach", "Print the name of the run, and leave it running without input"),
    textFlag("entrypoint", "Run this instead of the entrypoint of the service or image"),
    listFlag("env-from-file", "Set the environment variables of a file"),
    listFlag("l,label", "Give the container a label. It has none of the service's"),
    boolFlag("no-deps", "Do not start the services that it depends on"),
    repeatedFlag("p,publish", "port", "Publish a port while the command runs", parsePublish),
    choiceFlag("pull", "When to look for a newer image (default missing)", [
      "always",
      "missing",
      "never",
    ]),
    boolFlag("q,quiet", "Show no progress. The command's output is not affected"),
    boolFlag("quiet-pull", "Show no progress of pulls, of which none is shown anyway"),
    boolFlag("remove-orphans", "First remove the services that are not in the files"),
    boolFlag("rm", "Remove a detached run also if it fails. Any other is always removed"),
    boolFlag("P,service-ports", "Publish the ports of the service").conflicts("publish"),
    boolFlag("use-aliases", "Answer to the names of the service in its networks"),
    repeatedFlag("v,volume", "list", "Also mount a volume (VOLUME:PATH[:ro])", parseVolume),
    ...refusedFlags({
      "--name <name>":
        "a run is named after its service, and no docker command could reach it by another name. With --detach, its name is printed",
      "--quiet-build": "builds write to standard error. Build first, with swarm compose build",
    }),
  );
  command.action((key: string, first: string | undefined, rest: readonly string[], flags: Flags) =>
    run(command, first === undefined ? [key] : [key, first, ...rest], flags, context),
  );
}
