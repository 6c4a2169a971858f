// Replaces classic-level/binding.js, which searches the folder of its own package.
module.exports = require('./level-binding.mjs').loadBinding(require('#prebuilds').prebuilds);
