import type { Api } from "../../client/api.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import type { StackStep } from "../../lib/docker-api/stack-types.ts";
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

/** Work on a stack that prints each of its steps. */
export function stackWorkOf(api: Api, context: Context): StackWork {
  return { ...workOf(api, context), onStep: (step) => context.out.write(`${stepText(step)}\n`) };
}
