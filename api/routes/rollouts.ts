import type { RolloutTrouble, ServiceRollout } from "../../contract/api/rollout-types.ts";
import type { Rollout } from "../../proto/generated.ts";
import { json, type Handlers } from "../route.ts";
import { some } from "../translate/common.ts";
import { serviceJson } from "../translate/service.ts";
import { TASK_STATES } from "../translate/task-states.ts";

function rolloutJson({ trouble, ...rollout }: Rollout): Omit<ServiceRollout, "Service"> {
  return {
    State: rollout.state as ServiceRollout["State"],
    Reason: some(rollout.reason),
    IsRetried: some(rollout.isRetried),
    IsComplete: some(rollout.isComplete),
    Done: rollout.done,
    Total: rollout.total,
    WatchMs: some(rollout.watchMs),
    Trouble: trouble
      ? { Kind: trouble.kind as RolloutTrouble["Kind"], TaskID: trouble.taskId, Text: trouble.text }
      : undefined,
    Slots: rollout.slots.map(({ name, state, delay }) => ({
      Name: name,
      State: TASK_STATES.word(state),
      Delay: some(delay),
    })),
  };
}

export const rolloutRoutes = {
  "GET /skep/v1/rollouts": async ({ control, person, consistency, call }, { query }) => {
    const asked = { ...query, label: person.label, consistency };
    const { services, rollouts } = await control().listRollouts(asked, call);
    return json(
      rollouts.map((one, at) => ({ Service: serviceJson(services[at]!), ...rolloutJson(one) })),
    );
  },
} satisfies Handlers;
