//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// A new group coordinator loads its log only up to the high watermark (breaks BC-005).
    OffsetsLoadedToWatermark = "offsets_loaded_to_watermark",
}
