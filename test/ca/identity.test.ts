import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { createTestCa } from "../fakes/certificates.ts";

const READS_ONE = `
  import { parseIdentity } from "./ca/identity.ts";
  const { nodeId } = parseIdentity(process.env.CERTIFICATE);
  const { createSecureContext } = await import("node:tls");
  console.log(nodeId, typeof createSecureContext);`;

describe("a node's identity", () => {
  it("can be read before TLS is loaded, without breaking later use of TLS", async () => {
    const { certificate } = await (await createTestCa()).issue({ nodeId: "n7" });
    const arguments_ = ["--input-type=module", "--eval", READS_ONE];
    const env = { ...process.env, CERTIFICATE: certificate };
    const { stdout } = await promisify(execFile)(process.execPath, arguments_, { env });
    assert.equal(stdout, "n7 function\n");
  });
});
