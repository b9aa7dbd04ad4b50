// Produces and consumes two versions of a schema with a reference, in each format, through Confluent's serializers.
//
// Arguments: the bootstrap servers, the registry's URL, the folder of the schemas, and a folder with their descriptor sets.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type price struct {
	Cents int `avro:"cents" json:"cents"`
}

type order struct {
	ID    int    `avro:"id" json:"id"`
	Price price  `avro:"price" json:"price"`
	Note  string `avro:"note" json:"note,omitempty"`
}

var orders = []order{{1, price{100}, ""}, {2, price{200}, "gift"}}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Each serializer has its own client, so that no cache hides a request.
func registry() schemaregistry.Client {
	return must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[2])))
}

func register(topic, kind, extension, reference string, version int) {
	read := func(name string) string { return string(must(os.ReadFile(os.Args[3] + "/" + name + "." + extension))) }
	subject := "price." + extension
	must(registry().Register(subject, schemaregistry.SchemaInfo{SchemaType: kind, Schema: read("price")}, false))
	references := []schemaregistry.Reference{{Name: reference, Subject: subject, Version: 1}}
	info := schemaregistry.SchemaInfo{SchemaType: kind, Schema: read(fmt.Sprintf("v%d/order", version)), References: references}
	must(registry().Register(topic+"-value", info, false))
}

func newMessage(version int) proto.Message {
	var files descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(must(os.ReadFile(fmt.Sprintf("%s/v%d.binpb", os.Args[4], version))), &files))
	descriptor := must(must(protodesc.NewFiles(&files)).FindDescriptorByName("shop.Order"))
	return dynamicpb.NewMessage(descriptor.(protoreflect.MessageDescriptor))
}

func roundTrip(topic string, serialize func(version int, value order) []byte, deserialize func([]byte) order) {
	producer := must(kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": os.Args[1]}))
	defer producer.Close()
	for index, value := range orders {
		check(producer.Produce(&kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &topic}, Value: serialize(index+1, value)}, nil))
		check((<-producer.Events()).(*kafka.Message).TopicPartition.Error)
	}
	consumer := must(kafka.NewConsumer(&kafka.ConfigMap{"bootstrap.servers": os.Args[1], "group.id": topic, "auto.offset.reset": "earliest"}))
	defer consumer.Close()
	check(consumer.Subscribe(topic, nil))
	for _, expected := range orders {
		if read := deserialize(must(consumer.ReadMessage(30 * time.Second)).Value); read != expected {
			log.Panicf("%s: read %v instead of %v", topic, read, expected)
		}
	}
}

func main() {
	roundTrip("go-avro", func(version int, value order) []byte {
		register("go-avro", "AVRO", "avsc", "shop.Price", version)
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas = false
		config.UseLatestVersion = true
		return must(must(avrov2.NewSerializer(registry(), serde.ValueSerde, config)).Serialize("go-avro", &value))
	}, func(data []byte) (value order) {
		check(must(avrov2.NewDeserializer(registry(), serde.ValueSerde, avrov2.NewDeserializerConfig())).DeserializeInto("go-avro", data, &value))
		return value
	})
	roundTrip("go-json", func(version int, value order) []byte {
		register("go-json", "JSON", "json", "price.json", version)
		config := jsonschema.NewSerializerConfig()
		config.AutoRegisterSchemas = false
		config.UseLatestVersion = true
		config.EnableValidation = true
		return must(must(jsonschema.NewSerializer(registry(), serde.ValueSerde, config)).Serialize("go-json", &value))
	}, func(data []byte) (value order) {
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		check(must(jsonschema.NewDeserializer(registry(), serde.ValueSerde, config)).DeserializeInto("go-json", data, &value))
		return value
	})
	roundTrip("go-protobuf", func(version int, value order) []byte {
		message := newMessage(version)
		check(protojson.Unmarshal(must(json.Marshal(value)), message))
		return must(must(protobuf.NewSerializer(registry(), serde.ValueSerde, protobuf.NewSerializerConfig())).Serialize("go-protobuf", message))
	}, func(data []byte) (value order) {
		message := newMessage(2)
		check(must(protobuf.NewDeserializer(registry(), serde.ValueSerde, protobuf.NewDeserializerConfig())).DeserializeInto("go-protobuf", data, message))
		check(json.Unmarshal(must(protojson.Marshal(message)), &value))
		return value
	})
}
