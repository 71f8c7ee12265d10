import { BYTES_LIMITS } from "../../../contract/api/object-rules.ts";
import { invalid } from "../../../lib/errors.ts";
import type { ConfigSpec, Driver, SecretSpec } from "../../../proto/generated.ts";
import { checkFileName } from "./names.ts";

function checkTemplating(templating: Driver | null): void {
  if (templating?.name && templating.name !== "golang")
    throw invalid(`unknown template driver "${templating.name}": use golang`);
}

/** Checks the spec of a new secret. Drivers, which would supply the data, are not supported. */
export function checkSecret(spec: SecretSpec | null): SecretSpec {
  if (!spec) throw invalid("a secret spec is required");
  checkFileName(spec.annotations);
  if (spec.driver) {
    if (spec.driver.name === "") throw invalid("secret driver name must be provided");
    throw invalid(`plugin "${spec.driver.name}" not found: secrets from plugins are not supported`);
  }
  if (spec.data.length === 0 || spec.data.length >= BYTES_LIMITS.secrets) {
    throw invalid(`secret data must be larger than 0 and less than ${BYTES_LIMITS.secrets} bytes`);
  }
  checkTemplating(spec.templating);
  return spec;
}

export function checkConfig(spec: ConfigSpec | null): ConfigSpec {
  if (!spec) throw invalid("a config spec is required");
  checkFileName(spec.annotations);
  if (spec.data.length === 0 || spec.data.length >= BYTES_LIMITS.configs)
    throw invalid(`config data must be larger than 0 and less than ${BYTES_LIMITS.configs} bytes`);
  checkTemplating(spec.templating);
  return spec;
}
