import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { dataWorkOf } from "../../cli/data/data-work.ts";
import type { Api } from "../../client/api.ts";
import { pushImage } from "../../client/calls/images.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { contextOf } from "./harness.ts";

describe("the upload of an image", () => {
  async function shown(isTTY: boolean): Promise<string> {
    const socket = new Duplex({ read() {}, write: (_, __, done) => done() });
    const send = (type: number, text: string) => socket.push(encodeFrame(type, Buffer.from(text)));
    send(EXEC_FRAMES.knownLayers, "0");
    for (const [Step, Done] of [
      ["image", 100],
      ["image", 400],
      ["image-done", 1_000],
    ])
      send(
        EXEC_FRAMES.progress,
        JSON.stringify({ Step, Subject: "a", Node: "m1", Done, Total: 0 }),
      );
    send(EXEC_FRAMES.exit, "0");
    let text = "";
    const context = contextOf(undefined, {}, (_, more) => (text += more));
    const api = { upgrade: async () => socket } as unknown as Api;
    using work = dataWorkOf(api, { ...context, err: { ...context.err, isTTY } }, {});
    const image = { ID: "", OS: "linux", Architecture: "amd64", Layers: [] };
    const archive = (_: number, __: AbortSignal, onSize?: (bytes: number) => void) => {
      onSize?.(1_000);
      return Duplex.from([]);
    };
    await pushImage(work, { name: "a", upload: { image, archive } });
    return text;
  }

  it("has a bar on a terminal, which its last line replaces", async () => {
    assert.equal(
      await shown(true),
      "Sending a to m1\n[=====>         ] Sending a to m1: 400B of about 1000B\r\u001B[Km1 has a (1000B sent)\n",
    );
  });

  it("has a line for its start and one for its end elsewhere", async () => {
    assert.equal(await shown(false), "Sending a to m1\nm1 has a (1000B sent)\n");
  });
});
