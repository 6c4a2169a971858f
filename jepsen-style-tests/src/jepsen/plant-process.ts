import { editOnLoad } from '../sim/planted/edit.ts';
import { PLANTED_IN_NODES } from './planted-bugs.ts';

/**
 * Preloaded into the process of a node or a client. It registers a module loader that injects the bug named by `JEPSEN_PLANTED`.
 */
const bug = PLANTED_IN_NODES.find(({ name }) => name === process.env['JEPSEN_PLANTED']);
if (bug === undefined) throw new Error('JEPSEN_PLANTED names no bug');
editOnLoad(bug.edits);
