import { systemRandom } from "../lib/random.ts";

function chosen(wish: string): number {
  if (wish === "") return 1;
  if (wish === "fresh") return 2 + systemRandom.int(1e9 - 2);
  if (/^\d{1,9}$/.test(wish)) return Number(wish);
  throw new Error(`SKEP_SEED=${wish}: use "fresh" or a number of up to nine digits`);
}

/**
 * The seed of properties and simulations. It is the same in every run, so that a new random case does not hold up an
 * unrelated change. `SKEP_SEED=fresh` draws a new one, and `SKEP_SEED=NUMBER` repeats a run.
 */
export const SEED = chosen(process.env["SKEP_SEED"] ?? "");
