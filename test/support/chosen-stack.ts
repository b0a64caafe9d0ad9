// The projects `libraries` and `integration-libraries` of .ci/variants.ts run the tests of the
// protocols once more, with Fastify and grpc-js serving all requests.

/** For `loadConfig`. Nodes in processes of their own inherit the variable. */
export const STACK_ENVIRONMENT = { ASSENT_API__STACK: process.env['ASSENT_API__STACK'] };
