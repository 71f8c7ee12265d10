import { writeFile } from "node:fs/promises";
import { stringify } from "yaml";
import type { ConfigSteps } from "../../../compose/config.ts";
import { loadConfig } from "../../../compose/config.ts";
import { problemText } from "../../../compose/problems.ts";
import { invalid, messageOf } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { projectSourceOf } from "../../compose/project-flags.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag, textFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import { loadFiles } from "../../stack/read-stack.ts";

const LISTS = ["services", "volumes", "networks", "profiles", "images"] as const;

interface Flags extends ConfigSteps, Partial<Record<(typeof LISTS)[number], boolean>> {
  readonly format?: string;
  readonly output?: string;
  readonly quiet?: boolean;
}

const PINNED =
  "a deployment pins the images itself. swarm compose ps --no-trunc shows their digests";

export function addComposeConfig(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").addOptions(
    choiceFlag("format", "Print 'yaml' (the default) or 'json'", ["yaml", "json"]),
    ...LISTS.map((list) =>
      boolFlag(list, `Print only the names of the ${list}`).conflicts(
        LISTS.filter((other) => other !== list),
      ),
    ),
    boolFlag("no-consistency", "Do not check whether the project can be deployed"),
    boolFlag("no-env-resolution", "Do not read the services' env files"),
    boolFlag("no-interpolate", "Do not replace variables. Nothing is checked then"),
    boolFlag("no-normalize", "Keep the short forms"),
    boolFlag("no-path-resolution", "Keep paths as they are written"),
    textFlag("o,output", "Write to this file"),
    boolFlag("q,quiet", "Only check the files"),
    ...refusedFlags({
      "--environment":
        "the variables are those of the shell and of .env. swarm compose config shows their effect",
      "--variables": "swarm compose config --no-interpolate shows where variables are used",
      "--hash <services>": "services have no such hash. swarm up --plan shows what has changed",
      "--models": "a swarm runs no models",
      "--resolve-image-digests": PINNED,
      "--lock-image-digests": PINNED,
    }),
  );
  command.action(async (named: readonly string[], flags: Flags) => {
    const source = { ...projectSourceOf(command), named };
    const list = LISTS.find((one) => flags[one]);
    // Scripts ask for names before they have created the files that a deployment needs.
    const steps = list ? { ...flags, consistency: false, envResolution: false } : flags;
    const config = await loadFiles(
      (files, options) => loadConfig(files, options, steps),
      source.name,
      source,
      context,
      "",
    );
    for (const warning of config.warnings) context.err.write(`${problemText(warning)}\n`);
    if (flags.quiet) return;
    const document = (): string =>
      flags.format === "json"
        ? `${JSON.stringify(config.document, null, 2)}\n`
        : stringify(config.document, {
            compat: "yaml-1.1",
            lineWidth: 0,
            aliasDuplicateObjects: false,
          });
    const text = list ? config[list].map((name) => `${name}\n`).join("") : document();
    if (!flags.output) return context.out.write(text);
    // Only the user may read the file, because it has the values of the variables, and so passwords.
    await writeFile(flags.output, text, { mode: 0o600 }).catch((cause: unknown) => {
      throw invalid(`cannot write ${flags.output}: ${messageOf(cause)}`, { cause });
    });
  });
}
