import assert from "node:assert/strict";
import { checkService } from "../../../manager/control/validate/service.ts";
import { oneOffSpec } from "../../../manager/node-work/one-off-service.ts";
import { make } from "../../../proto/codec.ts";
import type { Probe, ServiceSpec } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";

function specWith(kind: "readiness" | "liveness", fields: Partial<Probe> = {}): ServiceSpec {
  const spec = aService("web").spec!;
  return {
    ...spec,
    task: { ...spec.task!, [kind]: make("Probe", { target: "tcp:80", ...fields }) },
  };
}

describe("the probes of a service", () => {
  it("cannot name a host or add to the request", () => {
    const hosts = ["http://db.invalid/", "tcp:db:80", "http:80@db/"];
    const paths = ["http:80/\r\nA:b", "http:80/\n", "http:80/a b", "http:80/č", "tcp:80/"];
    for (const target of [...hosts, ...paths, "", "tcp:0", "tcp:65536"])
      assert.throws(() => checkService(specWith("liveness", { target })), /is not a probe/);
  });

  it("have only headers that leave the request as it is, and errors do not quote their values", () => {
    const check = (...headers: string[]) =>
      checkService(specWith("readiness", { target: "http:80", headers }));
    assert.ok(check("Host: a.example:8443", "Accept:a/b", "Accept: c/d; q=0.5"));
    const malformed = ["A: token\r\nB: c", "A: token\n", "A: token\0", "A: tokenč", "A: token,b"];
    for (const header of [...malformed, "\tA: token", "A B: token", "token", ": token", "A: "])
      assert.throws(() => check(header), { message: /^(?!.*token)header 1 is not "Name: value"/ });
    for (const header of ["content-LENGTH: 5", "Transfer-Encoding: chunked", "Connection: a"])
      assert.throws(() => check(header), /cannot set the header/);
    assert.throws(() => check("Host: a", "host: b"), /only one Host/);
    assert.throws(() => check(`A: ${"b".repeat(1_024)}`), /more than 1024 characters/);
    assert.throws(() => check(...Array(17).fill("A: b")), /at most 16 headers/);
    const tcp = specWith("liveness", { headers: ["A: b"] });
    assert.throws(() => checkService(tcp), /remove skep.live.headers/);
  });

  it("have bounded durations", () => {
    for (const fields of [{ intervalNs: 1e6 }, { timeoutNs: 1e15 }, { startPeriodNs: -1 }])
      assert.throws(() => checkService(specWith("readiness", fields)), /must be between/);
  });

  it("check only the liveness of a job", () => {
    const job = ({ annotations, task }: ServiceSpec) =>
      make("ServiceSpec", { annotations, task, mode: "globalJob", globalJob: {} });
    assert.ok(checkService(job(specWith("liveness"))));
    assert.throws(() => checkService(job(specWith("readiness"))), /remove skep.ready/);
  });

  it("are dropped for a one-off task", () => {
    for (const kind of ["readiness", "liveness"] as const)
      assert.equal(oneOffSpec(specWith(kind), "id", make("RunAsk")).task?.[kind], null);
  });
});
