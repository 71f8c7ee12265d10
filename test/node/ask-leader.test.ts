import assert from "node:assert/strict";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { askLeader, type ManagerConnection } from "../../node/ask-leader.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const signal = new AbortController().signal;

describe("a node's call to the leader", () => {
  const clock = new SimClock();
  let asked: string[];

  /** Asks managers a, b and c, whose answers come from `say`. */
  const ask = (say: (addr: string) => string): Promise<string> => {
    asked = [];
    const connect = (addr: string): ManagerConnection => {
      const connection = { api: () => assert.fail("not asked for"), close: () => {} };
      return Object.assign(connection, { addr });
    };
    const call = async (connection: ManagerConnection): Promise<string> => {
      const { addr } = connection as unknown as { readonly addr: string };
      asked.push(addr);
      return say(addr);
    };
    return askLeader(call, { clock, managers: () => ["a", "b", "c"], connect }, signal);
  };
  const notLeader = (leader = ""): SwarmError =>
    new SwarmError("not-leader", "no", { details: leader === "" ? {} : { leader } });

  it("follows a manager's redirect to the leader", async () => {
    const said = await ask((addr) => {
      if (addr === "c") return "done";
      throw notLeader("c");
    });
    assert.deepEqual([said, asked], ["done", ["a", "c"]]);
  });

  it("waits for an election, up to a timeout", async () => {
    let elected = false;
    const late = ask((addr) => {
      if (elected && addr === "b") return "done";
      throw notLeader();
    });
    await clock.advance(1_000);
    elected = true;
    await clock.advance(1_000);
    assert.equal(await late, "done");
    const never = assert.rejects(
      ask(() => {
        throw notLeader();
      }),
      (error) => isSwarmError(error, "no-leader"),
    );
    await clock.advance(10_000);
    await never;
  });

  it("is not retried if it may have taken effect", async () => {
    const lost = new SwarmError("unavailable", "the connection broke");
    await assert.rejects(
      ask(() => {
        throw lost;
      }),
      (error) => error === lost,
    );
    assert.deepEqual(asked, ["a"]);
  });
});
