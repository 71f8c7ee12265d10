/**
 * Refuses to deploy only some of the files' services, if that would give storage a second writer or suppress a
 * question about data.
 */
import { keepsRunning } from "../../../contract/database.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Stack } from "../../../compose/load.ts";
import { answerData } from "./answers.ts";
import { matchServices, type ServiceMatch } from "./matching.ts";
import type { Facts, DeployChoices } from "./facts.ts";
import { questionText } from "./questions.ts";
import {
  byName,
  nameOf,
  sourcesOf,
  storageText,
  writesOf,
} from "../../../contract/views/storage.ts";

/** @throws SwarmError `failed-precondition` if the files pass storage from a service that is left as it is to one that is deployed */
export function checkStorageTransfers(
  { name, services, unselected = [] }: Stack,
  match: ServiceMatch,
): void {
  const inFiles = byName(unselected);
  const newWriters = new Map(
    services.flatMap((spec) => {
      const before = match.live.get(nameOf(spec));
      const had = new Set((before ? writesOf(before) : []).map(({ source }) => source));
      return writesOf(spec).flatMap(({ source }) =>
        had.has(source) ? [] : [[source, spec] as const],
      );
    }),
  );
  for (const oldWriter of match.unselected.filter(keepsRunning)) {
    const next = inFiles.get(nameOf(oldWriter));
    const kept = new Set((next ? writesOf(next) : []).map(({ source }) => source));
    for (const { source } of writesOf(oldWriter)) {
      const newWriter = newWriters.get(source);
      if (!newWriter || kept.has(source)) continue;
      throw failedPrecondition(
        `stack ${name} was not deployed: the files pass ${storageText(source)} from ${nameOf(oldWriter)} to ${nameOf(newWriter)}, ` +
          `and both would write to it. Name both services, or none`,
      );
    }
  }
}

function withAllServices({ stack, ...facts }: Facts): Facts {
  const services = [...stack.services, ...(stack.unselected ?? [])];
  return { ...facts, stack: { ...stack, services, unselected: [] } };
}

/**
 * The names of the services that a later deployment of the unselected services will continue, under the same name or
 * as a rename with the same data.
 */
export function continuedLater(facts: Facts): ReadonlySet<string> {
  const { unselected } = facts.stack;
  if (!unselected) return new Set();
  const mounted = sourcesOf(unselected);
  const renamed = [...matchServices(withAllServices(facts)).renames.values()].filter((spec) =>
    writesOf(spec).some(({ source }) => mounted.has(source)),
  );
  return new Set([...unselected, ...renamed].map(nameOf));
}

/**
 * Refuses to create a volume that an unselected service would switch to. Once the volume is in use, the planner takes
 * it for intended, and would not ask before that service leaves its data.
 * @param selected the services to deploy, with the volumes that they would get
 * @throws SwarmError `failed-precondition`
 */
export function checkNewVolumes(facts: Facts, selected: Stack, { data = {} }: DeployChoices): void {
  const { stack, live } = facts;
  if (!stack.unselected) return;
  const all = withAllServices(facts);
  // Pass on only the answers `leave`: `keep` has no effect on a service that is not deployed now.
  const left = Object.fromEntries(Object.entries(data).filter(([, answer]) => answer === "leave"));
  const [others, mounted, old] = [
    byName(stack.unselected),
    sourcesOf(selected.services),
    sourcesOf(live),
  ];
  const hidden = answerData(all, matchServices(all), { data: left }).open.find(
    ({ service, to }) => others.has(service) && mounted.has(to.source) && !old.has(to.source),
  );
  if (hidden)
    throw failedPrecondition(
      `stack ${stack.name} was not deployed: ${questionText(hidden)} Another service would begin to use that now, so deploy ${hidden.service} first`,
      { details: { reason: "open-questions", service: hidden.service, name: hidden.from.source } },
    );
}
