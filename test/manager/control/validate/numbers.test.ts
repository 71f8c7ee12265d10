import assert from "node:assert/strict";
import protobuf from "protobufjs";
import { checkNumbers } from "../../../../manager/control/validate/numbers.ts";
import { messageType } from "../../../../proto/codec.ts";

/** The messages that `checkNumbers` is given. */
const SPECS = ["ServiceSpec", "ClusterSpec", "NetworkSpec", "VolumeSpec"];

/** All fields of the specifications, at any depth. */
function allFields(): readonly protobuf.Field[] {
  const types = new Set(SPECS.map(messageType));
  for (const type of types)
    for (const { resolvedType } of type.fieldsArray)
      if (resolvedType instanceof protobuf.Type) types.add(resolvedType);
  return [...types].flatMap(({ fieldsArray }) => fieldsArray);
}

describe("control: validation of numbers", () => {
  const fields = allFields();

  it("accepts a fraction in every floating-point field", () => {
    const floats = fields.filter(({ type }) => type === "double" || type === "float");
    assert.ok(floats.length >= 3);
    for (const { name, fullName } of floats)
      assert.doesNotThrow(() => checkNumbers({ [name]: 0.5 }), fullName);
  });

  it("refuses a fraction in every integer field", () => {
    const integers = fields.filter(({ type }) => /^(?:[su]?int|s?fixed)\d\d$/.test(type));
    assert.ok(integers.length >= 20);
    for (const { name, fullName } of integers)
      assert.throws(() => checkNumbers({ [name]: 0.5 }), /is out of range/, fullName);
  });
});
