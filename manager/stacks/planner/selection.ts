/** Refuses to deploy only a part of an edit, if that part alone would give storage a second writer, or hide a question. */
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

/** The names of the removed services that go on once the unselected ones are deployed: by their names, or else by their data. */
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
 * Once a service uses a new volume, it counts as meant, and nobody is asked before another service leaves its data for it.
 * @param selected the services to deploy, with the volumes that they would get
 * @throws SwarmError `failed-precondition` if the files give a service that is left as it is such a volume
 */
export function checkNewVolumes(facts: Facts, selected: Stack, { data = {} }: DeployChoices): void {
  const { stack, live } = facts;
  if (!stack.unselected) return;
  const all = withAllServices(facts);
  // `keep` has no effect on a service that is not deployed now.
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
