/** The pure functions that the planner's thread runs. Their arguments and results are data. */
import { recordedIn } from "../../manager/stacks/planner/deployed.ts";
import { planStackRollback } from "../../manager/stacks/planner/plan-rollback.ts";

export const PLANNER = { recordedIn, planStackRollback };
