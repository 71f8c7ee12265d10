import type { Api } from "../../client/api.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import type { StackStep } from "../../contract/api/stack-types.ts";
import type { Context } from "../context.ts";
import { workOf } from "../work.ts";

function stepText({ Action, Kind, Name, ID }: StackStep): string {
  switch (Action) {
    case "create":
      return `Creating ${Kind} ${Name}`;
    case "update":
      return `Updating ${Kind} ${Name} (id: ${ID})`;
    case "remove":
      return `Removing ${Kind} ${Name}`;
    case "keep":
      return Kind === "job"
        ? `Job ${Name} has not changed, and does not run again`
        : `Service ${Name} has not changed (id: ${ID})`;
  }
}

/** A work context that prints each step, and each warning only once, since a plan and its deployment return the same warnings. */
export function stackWorkOf(api: Api, context: Context): StackWork {
  const work = workOf(api, context);
  const told = new Set<string>();
  const onWarning = (text: string): void => {
    if (!told.has(text)) work.onWarning(text);
    told.add(text);
  };
  return { ...work, onWarning, onStep: (step) => context.out.write(`${stepText(step)}\n`) };
}
