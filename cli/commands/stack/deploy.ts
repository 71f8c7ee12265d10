import type { Option } from "commander";
import { invalid } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag, listFlag, textFlag } from "../../flags/option.ts";
import { applyStack, type ApplyFlags } from "../../stack/apply.ts";
import type { Building } from "../../stack/build-stack.ts";
import { openStack } from "../../stack/open-stack.ts";
import { readStack, type StackSource } from "../../stack/read-stack.ts";

export function addSourceFlags(command: SwarmCommand): SwarmCommand {
  return addReadingFlags(
    command.addOption(
      listFlag("c,compose-file", 'Path to a Compose file, or "-" to read from stdin', "strings"),
    ),
  );
}

export function addReadingFlags(command: SwarmCommand): SwarmCommand {
  return command.addOptions(
    boolFlag(
      "allow-privileged",
      "Honour keys that give access to the node: privileged, devices, GPUs, host namespaces, security_opt",
    ),
    boolFlag("compose", "Read the files as Compose does, like swarm up. The stack remembers this"),
    listFlag("profile", "Include the services of a profile", "strings"),
  );
}

export function dataFlag(): Option {
  return listFlag(
    "data",
    "Where a mount would get another volume, keep its data or leave it behind; or let two equal services share one. As keep, leave, share or VOLUME=ANSWER",
  );
}

export function addApplyFlags(
  command: SwarmCommand,
  detachHelp = "Exit immediately instead of waiting for the services to run",
): SwarmCommand {
  return command.addOptions(
    dataFlag(),
    boolFlag("d,detach", detachHelp),
    boolFlag("plan", "Show what would change, and change nothing"),
    textFlag(
      "planned",
      "Deploy only if the plan is still the one with this id",
      "plan id",
    ).conflicts("plan"),
    boolFlag("prune", "Remove services that are no longer in the files"),
    choiceFlag("resolve-image", "When to ask the registry for image digests (default always)", [
      "always",
      "changed",
      "never",
    ]),
    boolFlag("with-registry-auth", "Send registry authentication details to the nodes"),
    boolFlag("y,yes", "Do not ask for confirmation"),
  );
}

/** In Compose mode, a deployment builds the images that are missing. A plan builds none. */
export function buildingFor(flags: Pick<StackSource, "build"> & ApplyFlags): Building {
  const isPlan = flags.plan || flags.planned !== undefined;
  if (flags.build && isPlan)
    throw invalid("a build changes the plan: omit --build, or --plan and --planned");
  return flags.build ? "all" : isPlan ? "none" : "missing";
}

async function deploy(
  command: SwarmCommand,
  name: string,
  flags: StackSource & ApplyFlags,
  context: Context,
): Promise<void> {
  const building = buildingFor(flags);
  const { api, stack } = await openStack(command, { ...flags, name, building }, context);
  await applyStack(api, stack, flags, context);
}

export function addStackDeploy(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("deploy")
    .alias("up")
    .description("Deploy a new stack or update an existing stack")
    .argument("[STACK]")
    .addOption(
      boolFlag("build", "Build images with your docker first, and send them to the nodes"),
    );
  addApplyFlags(addSourceFlags(command)).action(
    (name: string | undefined, flags: StackSource & ApplyFlags) =>
      deploy(command, name ?? "", flags, context),
  );
}

export function addStackDiff(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("diff")
    .description("Show what deploying a stack would change")
    .argument("[STACK]");
  addSourceFlags(command).action(async (name: string | undefined, flags: StackSource) => {
    const { api, stack } = await openStack(
      command,
      { ...flags, name: name ?? "", building: "none" },
      context,
    );
    await applyStack(api, stack, { ...flags, plan: true, resolveImage: "changed" }, context);
  });
}

/** `swarm stack config`: prints what `deploy` would send, without the content of secrets. */
export function addStackConfig(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("config")
    .description("Check Compose files, and print the services that they describe")
    .argument("[STACK]");
  addSourceFlags(command).action(async (name: string | undefined, flags: StackSource) => {
    const { services, networks, secrets, configs } = await readStack(name ?? "", flags, context, {
      unnamed: "stack",
    });
    const text = {
      Services: services,
      Networks: networks.filter(({ isExternal }) => !isExternal).map(({ create }) => create),
      Secrets: secrets.map((secret) => secret.name),
      Configs: configs.map((config) => config.name),
    };
    context.out.write(`${JSON.stringify(text, null, 2)}\n`);
  });
}
