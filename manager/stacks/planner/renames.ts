/** Finds the earlier service that a new one continues. */
import { repositoryIn } from "../../../contract/api/image.ts";
import { IMAGE_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { nameOf, writesOf } from "../../../contract/views/storage.ts";

/**
 * The service's image without tag or digest. Empty for a built image, whose name comes from the service's name and so
 * cannot show a rename.
 */
export function repositoryOf(spec: ServiceSpec): string {
  const { Labels, TaskTemplate } = spec;
  const image = Labels?.[IMAGE_LABEL] ?? TaskTemplate.ContainerSpec?.Image ?? "";
  const repository = repositoryIn(image);
  const stack = Labels?.[STACK_LABEL] ?? "";
  const built = `${stack}-${nameOf(spec).slice(stack.length + 1)}`.toLowerCase();
  return repository === built ? "" : repository;
}

export function programOf(spec: ServiceSpec): string {
  const { Command = [], Args = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  return JSON.stringify([repositoryOf(spec), Command, Args]);
}

/** One kind of evidence for a rename. It holds for two specs if it returns a common key for them. */
type RenameEvidence = (spec: ServiceSpec) => readonly string[];

export const sameProgramAndData: RenameEvidence = (spec) =>
  writesOf(spec).map(({ place, source }) => `${programOf(spec)} ${place} ${source}`);

/** Built images have no name to compare, so the names of their variables have to agree too. */
const sameProgram: RenameEvidence = (spec) => {
  const { Env = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const variables = repositoryOf(spec) ? [] : Env.map((one) => one.replace(/=.*/s, ""));
  return [`${programOf(spec)} ${variables.toSorted().join()}`];
};

const sameProgramAndPlace: RenameEvidence = (spec) =>
  writesOf(spec).map(({ place }) => `${programOf(spec)} ${place}`);

/**
 * Like {@link sameProgramAndData}, but ignores the command's options. The argument of a shell's `-c` counts as part of
 * the command.
 */
export function sameServerAndData(spec: ServiceSpec): readonly string[] {
  const { Command = [], Args = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const words = [...Command, ...Args];
  const end = words.findIndex((word) => word.startsWith("-"));
  const isShell = end > 0 && /^-\w*c$/.test(words[end] ?? "") && words[end - 1]?.endsWith("sh");
  const program = JSON.stringify([
    repositoryOf(spec),
    end < 0 || isShell ? words : words.slice(0, end),
  ]);
  return writesOf(spec).map(({ place, source }) => `${program} ${place} ${source}`);
}

/** The evidence that shows a rename even if the old name is still in the files. */
const STRONG_EVIDENCE: readonly RenameEvidence[] = [sameProgramAndData, sameProgramAndPlace];

/** The strongest first. */
const EVIDENCE: readonly RenameEvidence[] = [
  sameProgramAndData,
  (spec) => writesOf(spec).map(({ place, source }) => `${repositoryOf(spec)} ${place} ${source}`),
  sameProgramAndPlace,
  (spec) => writesOf(spec).map(({ place, source }) => `${place} ${source}`),
  sameProgram,
  (spec) => writesOf(spec).map(({ source }) => source),
  (spec) => writesOf(spec).map(({ place }) => `${repositoryOf(spec)} ${place}`),
];

/**
 * Pairs services that the files add with those that they no longer have. A pair counts only if neither has another
 * candidate with the same evidence, so that ambiguous cases are never guessed.
 * @returns the former spec by the new name
 */
export function findRenames(
  added: readonly ServiceSpec[],
  gone: readonly ServiceSpec[],
  evidence: readonly RenameEvidence[] = EVIDENCE,
): ReadonlyMap<string, ServiceSpec> {
  const renames = new Map<string, ServiceSpec>();
  for (const keysOf of gone.length > 0 ? evidence : []) {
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

export interface Succession {
  /** The former spec by the new name. */
  readonly renames: ReadonlyMap<string, ServiceSpec>;
  /** The earlier specs whose names now belong to other services, as when two services exchange their names. */
  readonly nameTaken: ReadonlySet<ServiceSpec>;
}

/**
 * Like {@link findRenames}, but a name that stays in the files may have gone to another service too.
 * @param earlier the deployed and removed services by name
 * @param gone those of them whose names the files no longer have
 */
export function findSuccession(
  wanted: readonly ServiceSpec[],
  earlier: ReadonlyMap<string, ServiceSpec>,
  gone: readonly ServiceSpec[],
): Succession {
  const added = wanted.filter((spec) => !earlier.has(nameOf(spec)));
  const known = new Set([...earlier.values()].flatMap(sameProgramAndData));
  const changed = wanted.flatMap((spec) => {
    const old = earlier.get(nameOf(spec));
    if (!old || programOf(old) === programOf(spec)) return [];
    // A service that keeps its name and data is the same service, unless it now has exactly the program and data of
    // another earlier service.
    const keepsData = writesOf(old).some(({ place, source }) =>
      writesOf(spec).some((use) => use.place === place && use.source === source),
    );
    return keepsData && !sameProgramAndData(spec).some((key) => known.has(key))
      ? []
      : { spec, old };
  });
  const olds = changed.map(({ old }) => old);
  const news = [...added, ...changed.map(({ spec }) => spec)];
  const moves = new Map(
    [...findRenames(news, [...gone, ...olds], STRONG_EVIDENCE)].filter(
      ([name, former]) => earlier.has(name) || olds.includes(former),
    ),
  );
  const moved = new Set(moves.values());
  const parted = changed.filter(({ spec, old }) => moves.has(nameOf(spec)) || moved.has(old));
  const others = findRenames(
    [...added, ...parted.map(({ spec }) => spec)].filter((spec) => !moves.has(nameOf(spec))),
    [...gone, ...parted.map(({ old }) => old)].filter((spec) => !moved.has(spec)),
  );
  return {
    renames: new Map([...moves, ...others]),
    nameTaken: new Set(parted.map(({ old }) => old)),
  };
}
