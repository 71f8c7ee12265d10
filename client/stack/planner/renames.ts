/** Finds the earlier service that a new one continues. */
import { IMAGE_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { nameOf, writesOf } from "./storage.ts";

/** The image without its version. One that is built has the name of its service, which says nothing here. */
function repositoryOf(spec: ServiceSpec): string {
  const { Labels, TaskTemplate } = spec;
  const image = Labels?.[IMAGE_LABEL] ?? TaskTemplate.ContainerSpec?.Image ?? "";
  const repository = image.replace(/@.*/, "").replace(/:[^/]*$/, "");
  const stack = Labels?.[STACK_LABEL] ?? "";
  const built = `${stack}-${nameOf(spec).slice(stack.length + 1)}`.toLowerCase();
  return repository === built ? "" : repository;
}

function programOf(spec: ServiceSpec): string {
  const { Command = [], Args = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  return JSON.stringify([repositoryOf(spec), Command, Args]);
}

/** The signs that two specs are of one service, the strongest first. Two specs show a sign if they share one of its keys. */
const SIGNS: readonly ((spec: ServiceSpec) => readonly string[])[] = [
  (spec) => writesOf(spec).map(({ place, source }) => `${programOf(spec)} ${place} ${source}`),
  (spec) => writesOf(spec).map(({ place, source }) => `${place} ${source}`),
  (spec) => [programOf(spec)],
  (spec) => writesOf(spec).map(({ source }) => source),
  (spec) => writesOf(spec).map(({ place }) => `${repositoryOf(spec)} ${place}`),
];

/**
 * Pairs services that the files add with those that they no longer have. A pair counts only if neither has another candidate
 * with the same sign, so nothing is guessed among equals.
 * @returns the former spec by the new name
 */
export function findRenames(
  added: readonly ServiceSpec[],
  gone: readonly ServiceSpec[],
): ReadonlyMap<string, ServiceSpec> {
  const renames = new Map<string, ServiceSpec>();
  for (const keysOf of gone.length > 0 ? SIGNS : []) {
    const paired = new Set(renames.values());
    const entries = (specs: readonly ServiceSpec[]) =>
      specs.flatMap((spec) => [...new Set(keysOf(spec))].map((key) => ({ key, spec })));
    const olds = groupBy(entries(gone.filter((one) => !paired.has(one))), ({ key }) => key);
    const news = groupBy(
      entries(added.filter((one) => !renames.has(nameOf(one)))),
      ({ key }) => key,
    );
    for (const [key, [{ spec }, rival]] of news) {
      const [old, other] = olds.get(key) ?? [];
      if (!old || rival || other || paired.has(old.spec) || renames.has(nameOf(spec))) continue;
      renames.set(nameOf(spec), old.spec);
      paired.add(old.spec);
    }
  }
  return renames;
}
