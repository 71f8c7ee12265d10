export const EXTERNAL_CA_REFUSAL = "external certificate authorities are not supported";
