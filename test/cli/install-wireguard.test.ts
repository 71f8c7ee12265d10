import assert from "node:assert/strict";
import { bringWireguard } from "../../cli/install/wireguard.ts";
import { contextOf } from "./harness.ts";

/** On a machine without any program. `status` is that of the package manager. */
async function bring(mayInstall: boolean, status: number) {
  let [text, runs] = ["", 0];
  const context = contextOf(undefined, {}, (_, more) => (text += more));
  const runTool = (): Promise<number> => (runs++, Promise.resolve(status));
  await bringWireguard(mayInstall, { ...context, env: { PATH: "/nonexistent" }, runTool });
  return { runs, warns: /cannot encrypt.*Next: .*(wireguard-tools|wg)/.test(text) };
}

describe("swarm install, without WireGuard", () => {
  it("installs it, and warns if it may not or cannot", async () => {
    assert.deepEqual(await bring(true, 0), { runs: 1, warns: false });
    assert.deepEqual(await bring(true, 100), { runs: 1, warns: true });
    assert.deepEqual(await bring(false, 0), { runs: 0, warns: true });
  });
});
