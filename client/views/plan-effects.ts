import type { PlanEffect, StackPlan } from "../../contract/api/stack-types.ts";

type Mark = "+" | "~" | "!" | "";

const MARKS: Readonly<Record<PlanEffect["Action"], Mark>> = {
  keep: "",
  create: "+",
  "copy-in": "+",
  "hand-over": "~",
  "leave-behind": "",
  end: "!",
  overwrite: "!",
};

/** The effects of a plan as a mark and a sentence. Routine ones are shown only for the services that change. */
export function effectLines({
  Effects,
  Services,
}: StackPlan): readonly (readonly [Mark, string])[] {
  const changed = new Set(Services.map(({ Name }) => Name));
  return Effects.filter(({ Weight, Service }) => Weight !== "routine" || changed.has(Service)).map(
    ({ Action, Weight, Text }) => [Weight === "risky" ? "!" : MARKS[Action], Text],
  );
}
