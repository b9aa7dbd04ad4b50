//! Tests of the SASL mechanisms through their public interface.

mod passwords;
mod tokens;
