/** The kinds of simulated histories, for `npm run shapes` and `npm run decisions`. */
import { explore, namesIn } from "./explore.ts";
import type { Search } from "./search.ts";
import { SHAPES, type ShapeName } from "./shapes.ts";
import type { Tally } from "./tally.ts";
import { explore as exploreVolumes } from "./volumes/explore.ts";
import { simulated } from "./volumes/sim-world.ts";

/** @param word leaves only the shapes with this word in their names, for the kinds that have several */
type Explore = (search: Search, tally: Tally, word?: string) => Promise<void>;

function shapesWith(word = ""): readonly ShapeName[] {
  return namesIn(SHAPES).filter((name) => name.includes(word));
}

export const KINDS = {
  volumes: (search, tally) => exploreVolumes(simulated(search), tally),
  shapes: (search, tally, word) => explore({ ...search, shapes: shapesWith(word) }, tally),
  "going-back": (search, tally, word) =>
    explore({ ...search, shapes: shapesWith(word), onlyGoingBack: true }, tally),
  edits: (search, tally) => explore({ ...search, shapes: ["project"] }, tally),
} as const satisfies Record<string, Explore>;

export type Kind = keyof typeof KINDS;

/** The kind that a command line names. */
export function kindNamed(name: string): Explore {
  if (!Object.hasOwn(KINDS, name))
    throw new Error(`unknown kind "${name}": use one of ${namesIn(KINDS).join(", ")}`);
  return KINDS[name as Kind];
}
