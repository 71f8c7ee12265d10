import type { Api } from "../../../client/api.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { parseSidecar } from "../../flags/containers.ts";
import { parseMount } from "../../flags/mount.ts";
import {
  choiceFlag,
  fromEnvironment,
  listFlag,
  repeatedFlag,
  textFlag,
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
import { noteImageVolumeWaits } from "../../progress/image-volume-waits.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { watchService } from "../../progress/watch.ts";
import { withContainerFlags } from "../../service/containers.ts";
import { addSharedFlags, type RunFlags } from "../../service/flags.ts";
import {
  readEnvFiles,
  resolveConfigs,
  resolveNetworks,
  resolveSecrets,
} from "../../service/lookups.ts";
import { pinImages, registryHeaders } from "../../../client/calls/pin-image.ts";
import { printPlan } from "../../service/plan.ts";
import { createService } from "../../../client/calls/services.ts";
import { readLogins } from "../../service/registry-logins.ts";
import { workOf } from "../../work.ts";
import { buildServiceSpec } from "../../spec/create.ts";
import type { CreateFlags } from "../../spec/service-flags.ts";

type AllFlags = CreateFlags & RunFlags;

export function addServiceCreate(command: SwarmCommand, context: Context): void {
  command.argument("IMAGE").argument("[COMMAND]").argument("[ARG...]").passThroughOptions();
  addListFlags(addSharedFlags(command))
    .addOptions(
      choiceFlag(
        "mode",
        'Service mode ("replicated", "global", "replicated-job", "global-job") ' +
          '(default "replicated")',
        ["replicated", "global", "replicated-job", "global-job"],
      ),
      textFlag("name", "Service name"),
    )
    .action(async (image: string, first: string | undefined, rest: string[], flags: AllFlags) => {
      const operands = [image, first, ...rest].filter((operand) => operand !== undefined);
      await runCreate(operands, flags, await apiOf(command, context), context);
    });
}

function addListFlags(command: SwarmCommand): SwarmCommand {
  return command.addOptions(
    repeatedFlag("cap-add", "list", "Add Linux capabilities", parseCapability),
    repeatedFlag("cap-drop", "list", "Drop Linux capabilities", parseCapability),
    repeatedFlag(
      "config",
      "config",
      "Specify configurations to expose to the service",
      parseFileReference,
    ),
    listFlag("constraint", "Placement constraints"),
    listFlag("container-label", "Container labels"),
    listFlag("dns", "Set custom DNS servers"),
    listFlag("dns-option", "Set DNS options"),
    listFlag("dns-search", "Set custom DNS search domains"),
    listFlag("e,env", "Set environment variables"),
    listFlag("env-file", "Read in a file of environment variables"),
    repeatedFlag("generic-resource", "list", "User defined resources", parseGenericResource),
    listFlag("group", "Set one or more supplementary user groups for the container"),
    repeatedFlag("host", "list", "Set custom host-to-IP mappings (host:ip)", parseHostMapping),
    listFlag("l,label", "Service labels"),
    repeatedFlag("mount", "mount", "Attach a filesystem mount to the service", parseMount),
    repeatedFlag("network", "network", "Network attachments", parseNetwork),
    repeatedFlag("placement-pref", "pref", "Add a placement preference", parsePlacementPreference),
    repeatedFlag("p,publish", "port", "Publish a port as a node port", parsePublish),
    repeatedFlag(
      "secret",
      "secret",
      "Specify secrets to expose to the service",
      parseFileReference,
    ),
    repeatedFlag(
      "sidecar",
      "sidecar",
      "Run another container in each task (name=NAME,image=IMAGE; also command, env and more)",
      parseSidecar,
    ),
    listFlag("sysctl", "Sysctl options"),
    repeatedFlag("ulimit", "ulimit", "Ulimit options", parseUlimit),
  );
}

async function runCreate(
  operands: readonly string[],
  given: AllFlags,
  api: Api,
  context: Context,
): Promise<void> {
  const flags = { ...given, env: given.env && fromEnvironment(given.env, context) };
  const fileEnv = await readEnvFiles(flags.envFile, context);
  // Contradictory flags are refused before any request is sent.
  buildServiceSpec(flags as CreateFlags, operands, {
    networks: [],
    secrets: [],
    configs: [],
    fileEnv,
  });
  const [networks, secrets, configs] = await Promise.all([
    resolveNetworks(api, flags.network),
    resolveSecrets(api, flags.secret),
    resolveConfigs(api, flags.config),
  ]);
  const lookups = { networks, secrets, configs, fileEnv };
  const main = buildServiceSpec(flags as CreateFlags, operands, lookups);
  const built = await withContainerFlags(main, given, api, context);
  const logins = flags.withRegistryAuth ? await readLogins(context) : undefined;
  const headers = await registryHeaders(built, logins);
  const spec =
    flags.resolveImage === false ? built : await pinImages(workOf(api, context), built, { logins });
  if (flags.plan) return printPlan(api, spec, undefined, context);
  if (!flags.detach) await mustReportRollouts(api);
  const { ID, Warnings } = await createService(api, spec, headers);
  for (const warning of Warnings) context.err.write(`${warning}\n`);
  context.out.write(`${ID}\n`);
  if (flags.detach) return;
  await watchService(api, ID, context, { isQuiet: flags.quiet === true });
  await noteImageVolumeWaits(api, [ID], context);
}
