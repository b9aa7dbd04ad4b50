//! Calls the `Admin` service with messages that are already encoded. Unlike the generated client, this needs one copy of
//! tonic's code for all methods.

use bytes::{Buf as _, BufMut as _, Bytes};
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::v1::admin_server::SERVICE_NAME;

/// Sends a request to the method of this name, and returns the encoded reply.
///
/// # Errors
/// The call failed.
pub async fn call_admin(
    mut client: Grpc<Channel>,
    method: &str,
    request: Request<Bytes>,
) -> Result<Bytes, Status> {
    if let Err(error) = client.ready().await {
        return Err(Status::unknown(format!("Service was not ready: {error}")));
    }
    let path = format!("/{SERVICE_NAME}/{method}")
        .try_into()
        .expect("the name of a method is valid in a path");
    Ok(client.unary(request, path, BytesCodec).await?.into_inner())
}

struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
