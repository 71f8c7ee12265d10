/** The flags of `docker compose` itself that do not choose the project. */
import type { Option } from "commander";
import type { SwarmCommand } from "../command.ts";
import type { Context, Output } from "../context.ts";
import { choiceFlag } from "../flags/option.ts";
import { refusedFlags } from "../flags/refused.ts";

/** Compose takes it before and after the command's name. */
export function dryRunFlag(): readonly Option[] {
  return refusedFlags({ "--dry-run": "swarm up --plan shows what a deployment would change" });
}

export function addDisplayFlags(compose: SwarmCommand): void {
  compose.addOptions(
    choiceFlag("ansi", "When to colour and redraw lines: never, always or auto", [
      "never",
      "always",
      "auto",
    ]),
    choiceFlag("progress", "How to show progress: auto, tty, plain or quiet", [
      "auto",
      "tty",
      "plain",
      "quiet",
    ]),
    ...dryRunFlag(),
    ...refusedFlags({
      "--all-resources": "networks, volumes and secrets are created when a service uses them",
      "--compatibility": "the keys under deploy always apply, and names have dashes. Leave it out",
      "--parallel <count>":
        "each node starts its own tasks. deploy.update_config.parallelism limits an update",
    }),
  );
}

/** The commands whose `--quiet` hides their progress. That of the others chooses what they list. */
const HAS_PROGRESS = /^(?:up|create|build|pull|down|rm|start|stop|restart|kill)$/;

/** The context in which a command of `swarm compose` follows `--ansi` and `--progress`. */
export function displayContext(command: SwarmCommand, context: Context): Context {
  const { ansi, progress } = command.parent?.opts<{ ansi?: string; progress?: string }>() ?? {};
  // `exec` and `run` give their command a TTY only if the real output is one. Faking that would change the output's
  // bytes.
  if (["exec", "run"].includes(command.name())) return context;
  const hasProgress = HAS_PROGRESS.test(command.name());
  const style = hasProgress ? progress : undefined;
  if (style === "quiet") command.setOptionValue("quiet", true);
  if (style === "quiet") return { ...context, isQuiet: true };
  const isPlain = ansi === "never" || style === "plain";
  if (!isPlain && ansi !== "always" && style !== "tty") return context;
  const styled = (output: Output): Output =>
    Object.create(output, { isTTY: { value: !isPlain } }) as Output;
  return { ...context, out: styled(context.out), err: styled(context.err) };
}
