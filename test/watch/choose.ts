/** Chooses the tests that are closest to changed files. All paths start at the top of the checkout. */
import path from "node:path/posix";
import { loadsIn } from "../imports.ts";
import { rowFor, type Row } from "./table.ts";

/** More test files for one changed file would not end within seconds. */
export const TESTS_PER_FILE_MAX = 6;

/** The folders of `test/` that `npm test` leaves out. */
export const SLOW_FOLDERS = ["docker", "docs/examples", "package", "soak"];

/** How tests and their harnesses name a built program. */
const NAMES_BUILD = /(?:ROOT|dirname), "[./]*dist\b|"dist\/cli\//;

export interface Tree {
  /** The text of each TypeScript file. */
  readonly sources: ReadonlyMap<string, string>;
  readonly rows: readonly Row[];
}

export interface Choice {
  /** Tests of `npm test`. */
  readonly run: readonly string[];
  /** Tests that are as close, but slow or too many. */
  readonly left: readonly string[];
  /** Changed files for which no test was found. */
  readonly untested: readonly string[];
  /** Whether one of `run` starts a program in `dist/`. */
  readonly needsBuild: boolean;
}

type Importers = ReadonlyMap<string, readonly string[]>;

const isTest = (file: string): boolean => file.endsWith(".test.ts");

const isQuick = (test: string): boolean =>
  !test.endsWith(".long.test.ts") && !SLOW_FOLDERS.some((one) => test.startsWith(`test/${one}/`));

const nameOf = (file: string): string => path.basename(file).split(".")[0]!;

const wordsOf = (file: string): ReadonlySet<string> => new Set(file.split(/[/.-]/));

function importersIn({ sources }: Tree): Importers {
  const importers = new Map<string, string[]>();
  for (const [file, text] of sources)
    for (const loaded of loadsIn(file, text))
      importers.set(loaded, [...(importers.get(loaded) ?? []), file]);
  return importers;
}

/** For each file that loads one of `files`, the number of imports that lead there. */
function distancesTo(files: readonly string[], importers: Importers): ReadonlyMap<string, number> {
  const distances = new Map(files.map((file) => [file, 0]));
  // The loop also visits the files that it adds.
  for (const [file, distance] of distances)
    for (const importer of importers.get(file) ?? [])
      if (!distances.has(importer)) distances.set(importer, distance + 1);
  return distances;
}

/** The tests in the folders of the file's row, or beside a file of the tests. */
function ownTestsOf(file: string, { sources, rows }: Tree): readonly string[] {
  const [top, second] = file.split("/");
  const folders = top === "test" ? [`test/${second}/`] : (rowFor(rows, file)?.tests ?? []);
  return [...sources.keys()].filter(
    (test) => isTest(test) && folders.some((folder) => test.startsWith(folder)),
  );
}

/** Whether a suite in `text` has the file's name in its title, as `swarm info` has that of `info.ts`. */
function hasSuiteFor(file: string, text: string): boolean {
  const titles = text.match(/(?<=describe\(")[^"]+/g) ?? [];
  return titles.some((title) => `-${title.split(/\W+/).join("-")}-`.includes(`-${nameOf(file)}-`));
}

/** The tests that are at least as close to `file` as the closest quick one. */
function closestTo(file: string, tree: Tree, importers: Importers): readonly string[] {
  if (isTest(file)) return tree.sources.has(file) ? [file] : [];
  const own = ownTestsOf(file, tree);
  // Nobody imports documents or expected output.
  if (!/\.tsx?$/.test(file)) return own;
  const loading = distancesTo([file], importers);
  const distanceOf = (test: string): number => {
    // It may reach the file through a harness or a built program.
    if (nameOf(test) === nameOf(file) && own.includes(test)) return 1;
    const distance = loading.get(test) ?? Infinity;
    // Through its harness, each test of the CLI loads all commands.
    const isAbout = loading.has(test) && hasSuiteFor(file, tree.sources.get(test)!);
    return isAbout ? Math.min(distance, 1.5) : distance;
  };
  const related = own.filter((test) => Number.isFinite(distanceOf(test)));
  const candidates = related.length > 0 ? related : [...loading.keys()].filter(isTest);
  const least = Math.min(...candidates.filter(isQuick).map(distanceOf));
  return candidates.filter((test) => distanceOf(test) <= least);
}

/** Those with the file's name come first, and then those whose paths share the most words with its path. */
function byLikeness(file: string, tests: readonly string[]): readonly string[] {
  const words = wordsOf(file);
  const likeness = (test: string): number =>
    nameOf(test) === nameOf(file)
      ? words.size + 1
      : [...wordsOf(test)].filter((word) => words.has(word)).length;
  return tests.toSorted((a, b) => likeness(b) - likeness(a));
}

export function chooseTests(changed: readonly string[], tree: Tree): Choice {
  const importers = importersIn(tree);
  const closest = changed.map((file) => byLikeness(file, closestTo(file, tree, importers)));
  const run = new Set(closest.flatMap((all) => all.filter(isQuick).slice(0, TESTS_PER_FILE_MAX)));
  const starters = [...tree.sources].flatMap(([file, text]) =>
    file.startsWith("test/") && NAMES_BUILD.test(text) ? [file] : [],
  );
  const needBuild = distancesTo(starters, importers);
  return {
    run: [...run],
    left: [...new Set(closest.flat())].filter((test) => !run.has(test)),
    untested: changed.filter((_, index) => closest[index]!.length === 0),
    needsBuild: [...run].some((test) => needBuild.has(test)),
  };
}
