import { SwarmError } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag, listFlag, textFlag } from "../../flags/option.ts";
import { applyStack, type ApplyFlags } from "../../stack/apply.ts";
import { readStack, type StackSource } from "../../stack/read-stack.ts";

/** Adds the flags that say where a stack comes from. */
export function addSourceFlags(command: SwarmCommand): SwarmCommand {
  return addReadingFlags(
    command.addOption(
      listFlag("c,compose-file", 'Path to a Compose file, or "-" to read from stdin', "strings"),
    ) as SwarmCommand,
  );
}

/** Adds the flags that say which parts of the files take effect. */
export function addReadingFlags(command: SwarmCommand): SwarmCommand {
  return command
    .addOption(
      boolFlag(
        "allow-privileged",
        "Honour keys that give access to the node: privileged, devices, GPUs, host namespaces, security_opt",
      ),
    )
    .addOption(listFlag("profile", "Include the services of a profile", "strings")) as SwarmCommand;
}

/** Adds the flags of {@link ApplyFlags}. */
export function addApplyFlags(command: SwarmCommand): SwarmCommand {
  return command
    .addOption(boolFlag("d,detach", "Exit immediately instead of waiting for the services to run"))
    .addOption(boolFlag("plan", "Show what would change, and change nothing"))
    .addOption(
      textFlag(
        "planned",
        "Deploy only if the plan is still the one with this id",
        "plan id",
      ).conflicts("plan"),
    )
    .addOption(boolFlag("prune", "Remove services that are no longer in the files"))
    .addOption(
      choiceFlag("resolve-image", "When to ask the registry for image digests (default always)", [
        "always",
        "changed",
        "never",
      ]),
    )
    .addOption(
      boolFlag("with-registry-auth", "Send registry authentication details to the nodes"),
    ) as SwarmCommand;
}

/** `swarm stack deploy`. */
export function addStackDeploy(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("deploy")
    .alias("up")
    .description("Deploy a new stack or update an existing stack")
    .argument("[STACK]")
    .addOption(
      boolFlag("build", "Build images with your docker first, and send them to the nodes"),
    ) as SwarmCommand;
  addApplyFlags(addSourceFlags(command)).action(
    async (name: string | undefined, flags: StackSource & ApplyFlags) => {
      if (flags.build && (flags.plan || flags.planned !== undefined))
        throw new SwarmError(
          "invalid",
          "a build changes the plan: omit --build, or --plan and --planned",
        );
      const read = await readStack(name ?? "", flags, context);
      const api = await apiOf(command, context);
      const builder = flags.build ? await import("../../stack/build-stack.ts") : undefined;
      const stack = (await builder?.buildStack(api, read, context)) ?? read;
      await applyStack(api, stack, flags, context);
    },
  );
}
