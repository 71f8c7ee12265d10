import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  CHAIN_BYTES,
  CHAIN_START,
  decodeRecord,
  encodeRecord,
} from "../../../../raft/shell/log/log-record.ts";
import { errorWith } from "../../../assert-error.ts";

describe("a record of the log", () => {
  const entry = { type: "normal", index: 1, term: 1, data: Uint8Array.of(1, 2, 3) } as const;

  it("is reported as newer for a newer format, and as damaged for a wrong checksum", () => {
    const { value } = encodeRecord([entry], CHAIN_START, null);
    value[0] = 2;
    assert.equal(decodeRecord(value, null), "a record's checksum is wrong");
    const end = value.length - CHAIN_BYTES;
    const hash = createHash("sha256").update(value.subarray(0, end)).digest();
    value.set(hash.subarray(0, CHAIN_BYTES), end);
    assert.throws(
      () => decodeRecord(value, null),
      errorWith({ code: "failed-precondition", format: "2", newest: "1" }),
    );
  });
});
