import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { examine, roleNote } from "../doctor/examine.ts";
import { exitBy, findingsText, unknownText } from "../doctor/findings-output.ts";
import { textFlag } from "../flags/option.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";

/** `swarm doctor`: shows everything that is wrong. It also works when the swarm does not. */
export function addDoctor(command: SwarmCommand, context: Context): void {
  const about = "Also write versions, findings and recent logs for a bug report, without secrets";
  command.addOption(textFlag("bundle", about, "file"));
  addAnswerFlags(command).action(async (flags: AnswerFlags & { readonly bundle?: string }) => {
    // Scripts look for the code of each finding.
    const health = await examine(command, context, !flags.format);
    const { Findings, Passed, Unknown = [] } = health;
    const text = (): string =>
      findingsText(Findings, Passed, flags.isColoured) + unknownText(Unknown);
    printAnswer(health, flags, text, context);
    if (Findings.some(({ Next }) => Next !== ""))
      context.err.write(await roleNote(command, context));
    if (flags.bundle !== undefined) {
      const { collectBundle, writeBundle } = await import("../doctor/bundle.ts");
      await writeBundle(
        flags.bundle,
        await collectBundle(health, await apiOf(command, context), context),
        context,
      );
    }
    exitBy(Findings);
  });
}
