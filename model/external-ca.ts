/** Why a spec with `ExternalCAs` is refused. */
export const EXTERNAL_CA_REFUSAL = "external certificate authorities are not supported";
