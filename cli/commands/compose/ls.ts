import { listServices } from "../../../client/calls/services.ts";
import { stackFilters } from "../../../client/stack/stack-objects.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { byName } from "../../../lib/by-name.ts";
import { invalid, onCode } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { readContainers } from "../../compose/containers.ts";
import { deployedServices } from "../../compose/project.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag, repeatedFlag } from "../../flags/option.ts";
import { renderTable } from "../../render/table.ts";
import { readKeptFiles } from "../../../client/stack/deploy.ts";

interface Flags {
  readonly all?: boolean;
  readonly filter?: readonly RegExp[];
  readonly format?: string;
  readonly quiet?: boolean;
}

function namePattern(filter: string): RegExp {
  if (!filter.startsWith("name=")) throw invalid("use name=PATTERN");
  return new RegExp(filter.slice("name=".length));
}

export function addComposeLs(command: SwarmCommand, context: Context): void {
  command.addOptions(
    boolFlag("a,all", "Also show projects in which nothing runs"),
    repeatedFlag("filter", "filter", "Show only those with name=PATTERN", namePattern),
    choiceFlag("format", "Print a 'table' (the default) or 'json'", ["table", "json"]),
    boolFlag("q,quiet", "Only display project names"),
  );
  command.action(async ({ all, filter, format, quiet }: Flags) => {
    const api = await apiOf(command, context);
    const stacks = groupBy(
      await listServices(api, stackFilters(""), false),
      ({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "",
    );
    const rows: { readonly Name: string; readonly Status: string; readonly ConfigFiles: string }[] =
      [];
    for (const [name, services] of [...stacks].toSorted(([a], [b]) => byName(a, b))) {
      if (filter && !filter.some((pattern) => pattern.test(name))) continue;
      const containers = await readContainers({ api, name }, deployedServices(name, services));
      const states = groupBy(
        containers.filter(({ isActive }) => all || isActive),
        ({ state }) => state,
      );
      if (states.size === 0 && !all) continue;
      const counts = [...states].map(([state, { length }]) => `${state}(${length})`);
      const files = quiet
        ? []
        : await readKeptFiles(api, name).catch(
            onCode([], "not-found", "denied", "failed-precondition"),
          );
      rows.push({
        Name: name,
        Status: counts.toSorted().join(", "),
        ConfigFiles: files.map(({ Path }) => Path).join(","),
      });
    }
    if (quiet) context.out.write(rows.map(({ Name }) => `${Name}\n`).join(""));
    else if (format === "json") context.out.write(`${JSON.stringify(rows)}\n`);
    else
      context.out.write(
        renderTable([["NAME", "STATUS", "CONFIG FILES"], ...rows.map((row) => Object.values(row))]),
      );
  });
}
