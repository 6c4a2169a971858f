export { claimPorts, freePorts, neighbouringPorts, reservePorts } from './ports.js';
export { Release } from './release.js';
export { until } from './until.js';
