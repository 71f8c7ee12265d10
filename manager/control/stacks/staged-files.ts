/** Removes staged secrets and configs, which were stored ahead of a deployment's transaction, if that transaction never came. */
import { removeIfUnneeded } from "./object-writes.ts";
import type { Controller, WithStore } from "../../store/controller.ts";

/** How long a staged object is kept. Staging takes seconds; a deployment that takes longer than this is planned again. */
export const STAGED_MS_MAX = 5 * 60_000;

const KINDS = ["secret", "config"] as const;

export function stagedFileCollector({ store, clock }: WithStore<"clock">): Controller {
  const staged = () =>
    KINDS.flatMap((kind) =>
      [...store.view[kind].keys("staged")].flatMap((stack) =>
        [...store.view[kind].by("staged", stack)].map((object) => {
          const leftMs = (object.meta?.createdAtMs ?? 0) + STAGED_MS_MAX - clock.now();
          return { kind, stack, object, leftMs };
        }),
      ),
    );
  return {
    kinds: KINDS,
    async act(signal) {
      const leftMs = staged().reduce((least, one) => Math.min(least, one.leftMs), Infinity);
      if (leftMs > 0) return leftMs === Infinity ? undefined : Math.min(leftMs, STAGED_MS_MAX);
      await store.updateInSteps(function* (tx) {
        const due = staged().filter((one) => one.leftMs <= 0);
        // An object that a service has begun to use stays, as an ordinary object. For unused ones, the removal below
        // replaces this update.
        for (const { kind, object } of due) tx.update(kind, { ...object, isStaged: false });
        for (const [stack, files] of Map.groupBy(due, (one) => one.stack))
          yield* removeIfUnneeded(tx, stack, files);
      }, signal);
      return 0;
    },
  };
}
