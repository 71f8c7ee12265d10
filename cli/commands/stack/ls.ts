import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { StackRelease } from "../../../contract/api/stack-record-types.ts";
import { releaseStateText } from "../../../contract/views/rollout.ts";
import { ifFound, send } from "../../../client/api.ts";
import { listServices } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addListFlags, groupFilters, type ListFlags } from "../../flags/list.ts";
import { invalid } from "../../../lib/errors.ts";
import { byName } from "../../../lib/by-name.ts";
import { renderListing, type Listing } from "../../render/listing.ts";
import { stackFilters } from "../../../client/stack/stack-objects.ts";

const STACK_LISTING: Listing = {
  table: "{{.Name}}\t{{.Services}}\t{{.Release}}",
  headers: { Name: "NAME", Services: "SERVICES", Release: "RELEASE" },
  quiet: "{{.Name}}",
};

function releaseCell(releases: readonly StackRelease[]): string {
  const state = releaseStateText(releases);
  return state && `${releases.at(-1)?.Number} (${state})`;
}

/** `swarm stack ls`. The filter `name` is a prefix; `label` selects the stacks that have a service with it. */
export function addStackLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List stacks");
  addListFlags(command, "Only display stack names").action(async (flags: ListFlags) => {
    const { name: prefixes = [""], label = [], ...others } = groupFilters(flags.filter);
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw invalid(`invalid filter '${unknown}': use label, name`);
    const api = await apiOf(command, context);
    const labelled = label.length > 0 ? await listServices(api, { label }, false) : undefined;
    const isListed = (name: string): boolean =>
      prefixes.some((prefix) => name.startsWith(prefix)) &&
      (labelled?.some(({ Spec }) => Spec.Labels?.[STACK_LABEL] === name) ?? true);
    const counts = new Map<string, number>();
    for (const { Spec } of await listServices(api, stackFilters(""), false)) {
      const name = Spec.Labels?.[STACK_LABEL] ?? "";
      if (isListed(name)) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    const records = (await ifFound(send(api, "GET /skep/v1/stacks"))) ?? [];
    const releases = new Map(records.map(({ Name, Releases }) => [Name, releaseCell(Releases)]));
    const rows = [...counts]
      .map(([Name, Services]) => ({ Name, Services, Release: releases.get(Name) ?? "" }))
      .toSorted((a, b) => byName(a.Name, b.Name));
    context.out.write(renderListing(STACK_LISTING, rows, flags));
  });
}
