/** The kinds of simulated histories, for `npm run shapes` and `npm run decisions`. */
import { DATABASE_SETUPS, explore, namesIn, type Unseeded } from "./explore.ts";
import type { Search } from "./search.ts";
import { goesBack, SHAPES, type ShapeName } from "./shapes.ts";
import type { Tally } from "./tally.ts";
import { explore as exploreVolumes } from "./volumes/explore.ts";
import { simulated } from "./volumes/sim-world.ts";

/** @param words leaves only the setups with all of these comma-separated words, for the kinds that have several */
type Explore = (search: Search, tally: Tally, words?: string) => Promise<void>;

function withBothPolicies(shapes: readonly (ShapeName | "project")[]): readonly Unseeded[] {
  return shapes.flatMap((shape) => [
    { shape, policy: "wait" },
    { shape, policy: "start-empty" },
  ]);
}

function among(all: readonly Unseeded[], onlyGoingBack = false): Explore {
  return (search, tally, words = "") => {
    const setups = all.filter((setup) =>
      words
        .split(",")
        .every((word) => Object.values(setup).some((one) => String(one).includes(word))),
    );
    if (setups.length === 0) throw new Error(`no setup of this kind has the words "${words}"`);
    return explore({ ...search, setups, onlyGoingBack }, tally);
  };
}

export const KINDS = {
  volumes: (search, tally) => exploreVolumes(simulated(search), tally),
  shapes: among(DATABASE_SETUPS),
  applications: among(withBothPolicies(namesIn(SHAPES))),
  "going-back": among(withBothPolicies(namesIn(SHAPES).filter(goesBack)), true),
  edits: among([{ shape: "project", policy: "wait" }]),
} as const satisfies Record<string, Explore>;

export type Kind = keyof typeof KINDS;

/** The kind that a command line names. */
export function kindNamed(name: string): Explore {
  if (!Object.hasOwn(KINDS, name))
    throw new Error(`unknown kind "${name}": use one of ${namesIn(KINDS).join(", ")}`);
  return KINDS[name as Kind];
}
