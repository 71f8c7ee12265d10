import type { StackStep } from "../../contract/api/stack-types.ts";
import type { Work } from "../work.ts";

export interface StackWork extends Work {
  readonly onStep: (step: StackStep) => void;
}
