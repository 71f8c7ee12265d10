import { send, type Api } from "../../client/api.ts";
import { startRun } from "../../client/calls/exec.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { onCode } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { replicaNamed } from "../data/replica-name.ts";
import { boolFlag, textFlag } from "../flags/option.ts";
import { printable } from "../render/printable.ts";
import { attach, warnOfDroppedInput } from "../task-access/attach.ts";
import { addCommandFlags, commandOf, type CommandFlags } from "../task-access/command-flags.ts";

interface Flags extends CommandFlags {
  readonly entrypoint?: string;
  readonly withVolumes?: boolean;
}

/**
 * Warns that the one-off task does not mount the service's volumes. A failure to read the service is ignored here,
 * because `startRun` reports it.
 */
async function warnOfVolumes(api: Api, id: string, { err }: Context): Promise<void> {
  const { Spec } = (await send(api, "GET /services/:id", { id }).catch(onCode(undefined))) ?? {};
  const targets = (Spec?.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .filter(({ Type, Source }) => Source && (Type === "volume" || Type === "cluster"))
    .map(({ Target }) => Target);
  if (targets.length === 0) return;
  const stack = Spec?.Labels?.[STACK_LABEL];
  const key = Spec?.Name?.replace(`${stack}_`, "");
  const inProject = stack ? `swarm compose run ${key}, or ` : "";
  err.write(
    `Warning: this runs without the service's volumes, so what it writes to ${printable(targets.join(", "))} is lost. ` +
      `To mount them: ${inProject}swarm run --with-volumes\n`,
  );
}

export function addRun(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE")
    .addOptions(
      textFlag("entrypoint", "Run this program instead of the entrypoint of the service or image"),
      boolFlag("rm", "Remove the task when the command ends, which is always done"),
      boolFlag(
        "with-volumes",
        "Mount the main container's volumes of the first replica, or of SERVICE.SLOT, on their node",
      ),
    );
  addCommandFlags(command, "[COMMAND]").action(
    async (name: string, first: string | undefined, rest: readonly string[], flags: Flags) => {
      const { terminal, client } = context;
      const { entrypoint } = flags;
      const args = first === undefined || first === "--" ? rest : [first, ...rest];
      const run = commandOf(entrypoint ? [entrypoint, ...args] : args, flags, context);
      const api = await apiOf(command, context);
      const { service, slot } = flags.withVolumes ? replicaNamed(name) : { service: name, slot: 0 };
      const volumesOfSlot = flags.withVolumes ? slot || 1 : undefined;
      const asked = {
        ...run,
        service,
        volumesOfSlot,
        replacesEntrypoint: entrypoint !== undefined,
      };
      if (!flags.withVolumes) await warnOfVolumes(api, service, context);
      const socket = await startRun(api, asked, terminal.size(), client);
      try {
        await attach(socket, { ...run, isOneOff: true }, context);
      } finally {
        await warnOfDroppedInput(flags, context);
      }
    },
  );
}
