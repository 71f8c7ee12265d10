/** Over SSH, each further connection starts a program on both machines, which takes longer than most requests. */
import type { Clock } from "../../lib/clock.ts";
import type { Api, Call } from "../api.ts";

/** About the time that a connection takes. */
const TURN_WAIT_MAX_MS = 100;

/** A client whose requests wait for the one before them, so that they get its connection. A slow one holds nobody up for long. */
export function takingTurns(api: Api, clock: Pick<Clock, "after">): Api {
  let last: Promise<unknown> | undefined;
  async function after<T>(before: Promise<unknown> | undefined, call: Call): Promise<T> {
    if (before)
      await new Promise<void>((resolve) => {
        const cancel = clock.after(TURN_WAIT_MAX_MS, resolve);
        void before.then(resolve as () => void).finally(cancel);
      });
    return api.request<T>(call);
  }
  function request<T>(call: Call): Promise<T> {
    const answer = after<T>(last, call);
    last = answer.catch(() => {});
    return answer;
  }
  return { ...api, request };
}
