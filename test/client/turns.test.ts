import assert from "node:assert/strict";
import { setImmediate as settle } from "node:timers/promises";
import type { Api, Call } from "../../client/api.ts";
import { takingTurns } from "../../client/transport/turns.ts";

describe("requests over SSH", () => {
  it("wait for the one before them, until that ends or has taken too long", async () => {
    const sent = new Map<string, (error: Error) => void>();
    const timers: (() => void)[] = [];
    const request = ({ path }: Call) => new Promise((_, reject) => void sent.set(path, reject));
    const after = (_: number, run: () => void) => (timers.push(run), () => {});
    const api = takingTurns({ request } as unknown as Api, { after });
    const [first] = ["/a", "/b", "/c"].map((path) => api.request({ method: "GET", path }));
    const paths = async () => (await settle(), [...sent.keys()].join(" "));
    assert.equal(await paths(), "/a");
    sent.get("/a")?.(new Error("refused"));
    await assert.rejects(first!, /refused/);
    assert.equal(await paths(), "/a /b");
    timers.at(-1)?.();
    assert.equal(await paths(), "/a /b /c");
  });
});
