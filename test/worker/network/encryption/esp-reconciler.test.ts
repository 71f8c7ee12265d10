import assert from "node:assert/strict";
import { make } from "../../../../proto/codec.ts";
import { EspReconciler } from "../../../../worker/network/kernel/encryption/esp-reconciler.ts";
import { localOverlay } from "../../../../worker/network/kernel/local-overlay.ts";
import type { OverlaysInUse } from "../../../../worker/network/kernel/reconciler.ts";
import { Tools, type ToolResult } from "../../../../worker/network/kernel/tools.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { WrittenOverlay } from "../../../fakes/written-overlay.ts";

/** A fake kernel with ESP: remembers associations and policies, and prints them like `ip xfrm`. */
class Kernel extends Tools {
  readonly states = new Set<string>();
  readonly policies = new Map<string, string>();
  readonly commands: string[] = [];
  isBroken = false;

  constructor() {
    super(new SimClock());
  }

  override try(program: string, args: readonly string[], input = ""): Promise<ToolResult> {
    this.commands.push([program, ...args].join(" "));
    if (this.isBroken && input !== "")
      return Promise.resolve({ out: "", failure: `Error at "${input}"` });
    for (const line of input.split("\n")) this.#run(line);
    return Promise.resolve({ out: this.#show(args[1] ?? ""), failure: null });
  }

  #run(line: string): void {
    const state = /^xfrm state (\w+) (src \S+ dst \S+) (proto esp spi \S+)/.exec(line);
    if (state?.[1] === "add")
      this.states.add(`${state[2]}\n\t${state[3]} reqid 21328 mode transport`);
    if (state?.[1] === "delete") {
      const was = this.states.delete(`${state[2]}\n\t${state[3]} reqid 21328 mode transport`);
      assert.ok(was, line);
    }
    const policy = /^xfrm policy (\w+) (.*) dir out ?(.*)$/.exec(line);
    if (policy?.[1] === "update") this.policies.set(policy[2]!, policy[3]!);
    if (policy?.[1] === "delete") assert.ok(this.policies.delete(policy[2]!), line);
  }

  #show(what: string): string {
    if (what === "state") return [...this.states].join("\n");
    const lines = [...this.policies].map(([selector, rule]) => {
      if (rule === "action block")
        return `${selector} \n\tdir out action block priority 0 ptype main \n`;
      return `${selector} \n\tdir out priority 0 ptype main \n\t${rule.replace(" proto", "\n\t\tproto")}\n`;
    });
    return lines.join("");
  }
}

const keys = (...times: readonly number[]) =>
  times.map((lamportTime) =>
    make("EncryptionKey", { key: Buffer.alloc(32, lamportTime), lamportTime }),
  );

function overlays(...nodes: readonly number[]): OverlaysInUse {
  const written = new WrittenOverlay(1, { options: { encrypted: "" } });
  for (const node of nodes) {
    written.node(node, `10.77.0.${11 + node}`);
    written.nodes.set(`n${node}`, { ...written.nodes.get(`n${node}`)!, esp: `boot${node}` });
  }
  return new Map([["net1", localOverlay(written, "n0")!]]);
}

describe("keys and policies of ESP in the kernel", () => {
  it("follow the nodes and the managers' keys", async () => {
    const kernel = new Kernel();
    const esp = new EspReconciler(kernel, true);
    await esp.reconcile(overlays(0, 1, 2));
    assert.deepEqual([...kernel.policies.values()], ["action block", "action block"]);
    assert.ok(esp.use(keys(1, 2, 3)));
    await esp.reconcile(overlays(0, 1, 2));
    assert.equal(kernel.states.size, 8);
    const before = [...kernel.policies.values()];
    assert.ok(before.length > 0 && before.every((rule) => rule.startsWith("tmpl ")));
    esp.use(keys(2, 3, 4));
    await esp.reconcile(overlays(0, 1, 2));
    assert.equal(kernel.states.size, 8);
    assert.equal(kernel.policies.size, before.length);
    assert.ok([...kernel.policies.values()].every((rule) => !before.includes(rule)));
    await esp.reconcile(overlays(0, 1));
    assert.equal(kernel.states.size, 4);
    await esp.clear();
    assert.deepEqual([kernel.states.size, kernel.policies.size], [0, 0]);
  });

  it("stay as they are after a restart, until the managers send the keys again", async () => {
    const kernel = new Kernel();
    const before = new EspReconciler(kernel, true);
    before.use(keys(1));
    await before.reconcile(overlays(0, 1));
    const rules = [...kernel.policies];
    const esp = new EspReconciler(kernel, true);
    await esp.reconcile(overlays(0, 1));
    assert.ok(!esp.use([]), "an empty list changes nothing");
    assert.deepEqual([...kernel.policies], rules);
    assert.equal(kernel.states.size, 2);
  });

  it("pass keys on standard input only, and keep them out of errors", async () => {
    const kernel = new Kernel();
    kernel.isBroken = true;
    const esp = new EspReconciler(kernel, true);
    esp.use(keys(1));
    await assert.rejects(esp.reconcile(overlays(0, 1)), (error: Error) => {
      assert.match(error.message, /^ip xfrm failed: .*\(key\)/s);
      assert.doesNotMatch(error.message, /0x[\da-f]{16}/);
      return true;
    });
    assert.ok(kernel.commands.length > 2);
    for (const command of kernel.commands) assert.doesNotMatch(command, /0x/);
  });

  it("are not touched on a kernel without ESP", async () => {
    const kernel = new Kernel();
    await new EspReconciler(kernel, false).reconcile(new Map());
    assert.deepEqual(kernel.commands, []);
  });
});
