#![no_main]

zkcoord_fuzz::target!();
