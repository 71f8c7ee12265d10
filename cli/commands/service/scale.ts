import { invalid } from "../../../lib/errors.ts";
import { splitPair } from "../../../lib/split-pair.ts";
import { editService } from "../../../client/calls/edit-service.ts";
import { scaled } from "../../../contract/views/mode.ts";
import { apiOf, UsageError, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, parseUint } from "../../flags/option.ts";
import { mustReportRollouts } from "../../../client/progress/rollouts.ts";
import { watchService } from "../../progress/watch.ts";
import { forEachName } from "../../verbs/each.ts";

export function addServiceScale(parent: SwarmCommand, context: Context): void {
  const command = parent.command("scale").description("Scale one or multiple replicated services");
  command
    .addOption(
      boolFlag("d,detach", "Exit immediately instead of waiting for the service to converge"),
    )
    .actionOnNames("SERVICE=REPLICAS", async (names, flags: { readonly detach?: boolean }) => {
      const wanted = new Map(names.map((text) => parseScale(text, command)));
      const api = await apiOf(command, context);
      if (!flags.detach) await mustReportRollouts(api);
      const ids: string[] = [];
      try {
        await forEachName([...wanted.keys()], context, async (name) => {
          const replicas = wanted.get(name) ?? 0;
          const { id, warnings } = await editService(
            api,
            name,
            (spec) => scaled(spec, replicas),
            context,
          );
          ids.push(id);
          for (const warning of warnings) context.err.write(`${warning}\n`);
          context.out.write(`${name} scaled to ${replicas}\n`);
        });
      } finally {
        if (!flags.detach)
          for (const id of ids) await watchService(api, id, context, { isQuiet: false });
      }
    });
}

function parseScale(text: string, command: SwarmCommand): readonly [string, number] {
  const [name, count] = splitPair(text);
  if (name === "" || count === "")
    throw new UsageError(command, `invalid scale specifier '${text}': use SERVICE=REPLICAS`);
  try {
    return [name, parseUint(count)];
  } catch {
    throw invalid(`${name}: invalid replicas value ${count}: use a whole number, 0 or more`);
  }
}
