/** Refuses to deploy only a part of an edit, if that part alone would give storage a second writer. */
import { keepsRunning } from "../../../contract/database.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Stack } from "../../compose/load.ts";
import type { Cast } from "./cast.ts";
import { byName, nameOf, storageText, writesOf } from "./storage.ts";

/** @throws SwarmError `failed-precondition` if the files pass storage from a service that is left as it is to one that is deployed */
export function checkSelection({ name, services, unselected = [] }: Stack, cast: Cast): void {
  const inFiles = byName(unselected);
  const receivers = new Map(
    services.flatMap((spec) => {
      const before = cast.live.get(nameOf(spec));
      const had = new Set((before ? writesOf(before) : []).map(({ source }) => source));
      return writesOf(spec).flatMap(({ source }) =>
        had.has(source) ? [] : [[source, spec] as const],
      );
    }),
  );
  for (const giver of cast.unselected.filter(keepsRunning)) {
    const next = inFiles.get(nameOf(giver));
    const kept = new Set((next ? writesOf(next) : []).map(({ source }) => source));
    for (const { source } of writesOf(giver)) {
      const receiver = receivers.get(source);
      if (!receiver || kept.has(source)) continue;
      throw failedPrecondition(
        `stack ${name} was not deployed: the files pass ${storageText(source)} from ${nameOf(giver)} to ${nameOf(receiver)}, ` +
          `and both would write to it. Name both services, or none`,
      );
    }
  }
}
